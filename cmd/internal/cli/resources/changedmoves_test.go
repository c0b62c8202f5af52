package resources

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
)

// newClusterWithMove has a partition that moves from broker 101 to 102. The brokers 102 and 103 never catch up.
func newClusterWithMove(t *testing.T) *cluster {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders -p 1 -r 3")
	c.wantRows("reassign start orders 0 101 --yes --wait")
	c.stallMovesTo(102)
	c.stallMovesTo(103)
	c.wantHarmless("reassign start orders 0 102")
	return c
}

// followAdvice runs the commands that the warnings in some output print, and expects the partition to end up with some replicas.
func (c *cluster) followAdvice(out string, want ...int32) {
	c.t.Helper()
	for _, match := range regexp.MustCompile("`yakt (reassign [^`]*)`").FindAllStringSubmatch(out, -1) {
		c.wantHarmless(match[1])
	}
	topic, _ := c.controller.Image().TopicByName("orders")
	if p, _ := topic.Partition(0); !slices.Equal(p.Replicas, want) {
		c.t.Errorf("the replicas are %v, want %v after the advice in\n%s", p.Replicas, want, out)
	}
}

func TestAdviceOfAChangedMoveRemovesTheFormerTarget(t *testing.T) {
	c := newClusterWithMove(t)
	c.wantPreview("reassign start orders 0 101", "")
	c.wantPreview("reassign start orders 0 103", "FORMER_TARGET_STAYS TARGET_INACTIVE MOVE_UNTHROTTLED")
	c.followAdvice(c.wantRows("reassign start orders 0 103 --dry-run"), 103, 101)
	c.wantPreview("reassign cancel orders 0", "")
}

func TestAdviceOfACancellationRestoresTheReplicas(t *testing.T) {
	c := newClusterWithMove(t)
	c.wantHarmless("reassign start orders 0 103")
	out := c.wantRows("reassign cancel orders 0", "Applied:")
	if !strings.Contains(out, "keeps the replicas 101,102, but had 101") {
		t.Errorf("want the replicas before and after, got\n%s", out)
	}
	c.followAdvice(out, 101)
}
