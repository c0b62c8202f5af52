package health

// This file reports the replicated partitions that are confined to one of several racks.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// confiningRack returns the rack that contains all replicas of a partition, or "". The replicas of one that moves are not final.
func (c *cluster) confiningRack(p *image.Partition) string {
	if p.Reassigning() {
		return ""
	}
	return c.racks.Confining(p.Replicas)
}

// confinedPartitions has the partitions whose replicas are all in one rack.
type confinedPartitions struct {
	finding
	// command spreads the first listed one. It is empty if none is listed, or no broker in another rack serves.
	command string
}

// addIfConfined adds count partitions like p to a finding, if they are confined to one rack.
func (c *cluster) addIfConfined(confined *confinedPartitions, p *partition, count int) {
	rack := c.confiningRack(p.Partition)
	if rack == "" {
		return
	}
	confined.total += count
	if len(confined.objects) < MaxListed && c.visible(p.topic) {
		if len(confined.objects) == 0 {
			confined.command = c.spreadCommand(p, rack)
		}
		detail := fmt.Sprintf("all replicas are in rack %.100s", rack)
		confined.objects = append(confined.objects, partitionObject(p.topic.Name, p.id, detail))
	}
}

// spreadCommand returns the command that moves the last replica of a partition out of its rack, to the serving broker
// with the fewest replicas. It returns "" if there is no such broker.
func (c *cluster) spreadCommand(p *partition, rack string) string {
	drained := report.Drained(c.img)
	var candidates []int32
	for b := range c.img.Brokers() {
		if b.Rack != nil && *b.Rack != rack && !drained[b.ID] && !c.notKnownToServe(b.ID) {
			candidates = append(candidates, b.ID)
		}
	}
	if len(candidates) == 0 {
		return ""
	}
	emptiest := slices.MinFunc(candidates, func(a, b int32) int {
		replicasOfA, _ := c.img.NumReplicas(a)
		replicasOfB, _ := c.img.NumReplicas(b)
		return replicasOfA - replicasOfB
	})

	var ids []string
	for _, broker := range with(p.Replicas[:len(p.Replicas)-1], emptiest) {
		ids = append(ids, fmt.Sprint(broker))
	}
	return shell.Command("reassign start", []string{p.topic.Name, fmt.Sprint(p.id), strings.Join(ids, ",")})
}

var partitionsInOneRackCheck = definition{
	code: "PARTITIONS_IN_ONE_RACK", severity: Note,
	meaning: `All replicas of a replicated partition are in one of several racks, so it goes offline if that rack fails.`,
	action:  `Unless that is intended, [reassign](operate/administration.md#reassignments) a replica to another rack.`,
}

// checkRackSpread is only a note, because an operator may keep a topic in one rack on purpose.
func (c *cluster) checkRackSpread(checks *checkList, confined confinedPartitions) {
	summary := fmt.Sprintf("%s %s all replicas in one rack, and would go offline with it.",
		printed.Amount(confined.total, "partition"), english.PluralWord(confined.total, "has", "have"))
	hint := "Use `yakt reassign start TOPIC PARTITION REPLICAS`."
	if confined.command != "" {
		hint = "For " + confined.objects[0].Name + ", run `" + confined.command + "`."
	}
	if c.facts.Shadow {
		hint = "Use `kafka-reassign-partitions.sh`."
	}
	checks.add(partitionsInOneRackCheck, confined.finding, summary, newRemedy(SpreadReplicas, noNode).withHint(hint))
}
