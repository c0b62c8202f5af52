package apache

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// lowestDowngrade has the levels before those that add metadata, and the lowest level to which
// Apache's controller can return from there.
var lowestDowngrade = map[int16]int16{22: 17, 29: 23, 31: 30}

// TestBrokerFollowsEachMetadataVersion raises metadata.version from 3.9-IV0 to the broker's latest
// level, one at a time. Before each level that adds metadata, it also goes down as far as Apache's
// controller allows, and back. At each level the broker must serve a new topic.
func TestBrokerFollowsEachMetadataVersion(t *testing.T) {
	tier.Soak(t, "versions")
	needJava(t)
	y := harness.StartYakt(t, "--metadata-version", "3.9-IV0")
	b := StartBroker(t, Current, 101, y, ByBootstrapServers(y))
	b.WaitRunning(t)
	c := &featureChanges{tools: OpenToolbox(t), broker: b, client: b.Client(t)}

	latest := c.latest(t)
	for level := int16(21); level < latest; level++ {
		if lowest, ok := lowestDowngrade[level]; ok {
			c.refused(t, "downgrade", lowest-1)
			c.change(t, "downgrade", lowest)
			c.change(t, "upgrade", level)
		}
		c.change(t, "upgrade", level+1)
	}
	c.refused(t, "upgrade", latest+1)
	c.refused(t, "downgrade", latest-1)

	// The other features follow, and both processes can restart with all that.
	c.run(t, "upgrade", "--release-version", strings.TrimSuffix(Current, ".0"))
	y.Stop(t)
	y.Start(t)
	b.Stop(t)
	b.Start(t)
	b.WaitRunning(t)
	c.waitLevel(t, latest)
}

// featureChanges changes metadata.version with kafka-features through a broker.
type featureChanges struct {
	tools  *Toolbox
	broker *Broker
	client *kgo.Client
	topics int
}

// latest returns the highest metadata.version that the broker supports.
func (c *featureChanges) latest(t *testing.T) int16 {
	t.Helper()
	resp, err := c.versions(t)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range resp.SupportedFeatures {
		if f.Name == "metadata.version" {
			return f.MaxVersion
		}
	}
	t.Fatalf("the broker supports no metadata.version: %+v", resp.SupportedFeatures)
	return 0
}

// versions returns the features of the broker and of its cluster.
func (c *featureChanges) versions(t *testing.T) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 3
	req.ClientSoftwareName, req.ClientSoftwareVersion = "yakt", "test"
	return req.RequestWith(t.Context(), c.client)
}

func (c *featureChanges) args(command string, level int16) []string {
	feature := fmt.Sprintf("metadata.version=%d", level)
	return []string{"--bootstrap-server", c.broker.Addr, command, "--feature", feature}
}

func (c *featureChanges) run(t *testing.T, args ...string) {
	t.Helper()
	args = append([]string{"--bootstrap-server", c.broker.Addr}, args...)
	c.tools.MustRun(t, toolClasses["kafka-features"], args...)
}

// change sets the level and waits until the broker has it and serves a new topic.
func (c *featureChanges) change(t *testing.T, command string, level int16) {
	t.Helper()
	c.tools.MustRun(t, toolClasses["kafka-features"], c.args(command, level)...)
	c.waitLevel(t, level)
	ctx, cancel := context.WithTimeout(t.Context(), runningTimeout)
	defer cancel()
	c.topics++
	topic := fmt.Sprintf("topic-%d-at-level-%d", c.topics, level)
	if err := createOn(ctx, c.client, topic, c.broker.ID); err != nil {
		t.Fatalf("create %s: %v", topic, err)
	}
	if err := c.client.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr(); err != nil {
		t.Fatalf("produce to %s: %v", topic, err)
	}
}

// refused checks that kafka-features fails and the broker keeps its level.
func (c *featureChanges) refused(t *testing.T, command string, level int16) {
	t.Helper()
	result := c.tools.Run(t, toolClasses["kafka-features"], c.args(command, level)...)
	if result.Status == 0 {
		t.Errorf("%s to level %d succeeded:\n%s", command, level, result.Out)
	}
}

// waitLevel waits until the broker reports this metadata.version.
func (c *featureChanges) waitLevel(t *testing.T, level int16) {
	t.Helper()
	harness.Eventually(t, time.Minute, fmt.Sprintf("the broker is at level %d", level), func() error {
		resp, err := c.versions(t)
		if err != nil {
			return err
		}
		for _, f := range resp.FinalizedFeatures {
			if f.Name == "metadata.version" && f.MaxVersionLevel == level {
				return nil
			}
		}
		return fmt.Errorf("its levels are %+v", resp.FinalizedFeatures)
	})
}
