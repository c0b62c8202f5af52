package health

// This file notes the replicated partitions that are confined to one of several racks.

import (
	"fmt"

	"yakt/controller/image"
)

// confiningRack returns the rack that contains all replicas of a partition, or "". The replicas of one that moves are not final.
func (c *cluster) confiningRack(p *image.Partition) string {
	if p.Reassigning() {
		return ""
	}
	return c.racks.Confining(p.Replicas)
}

// addIfConfined adds count partitions like p to a finding, if they are confined to one rack.
func (c *cluster) addIfConfined(confined *finding, p *partition, count int) {
	rack := c.confiningRack(p.Partition)
	if rack == "" {
		return
	}
	confined.total += count
	if len(confined.objects) < MaxListed && c.visible(p.topic) {
		detail := fmt.Sprintf("all replicas are in rack %.100s", rack)
		confined.objects = append(confined.objects, partitionObject(p.topic.Name, p.id, detail))
	}
}

// checkRackSpread is only a note, because an operator may keep a topic in one rack on purpose.
func (c *cluster) checkRackSpread(checks *checkList, confined finding) {
	summary := fmt.Sprintf("%s %s all replicas in one rack, and would go offline with it.",
		counted(confined.total, "partition"), plural(confined.total, "has", "have"))
	hint := "Use `yakt reassign start TOPIC PARTITION REPLICAS`."
	if c.facts.Shadow {
		hint = "Use `kafka-reassign-partitions.sh`."
	}
	checks.add("PARTITIONS_IN_ONE_RACK", Note, confined, summary, newRemedy(SpreadReplicas, noNode).withHint(hint))
}
