package controller

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// A node with an empty directory and no peers starts a new cluster. It does so too if it has lost
// its disk, or was given the wrong directory. Then the nodes of the real cluster soon turn up. They
// are believed only while the new cluster is unused, so no client can stop a real one by posing as
// one of them.

// Unused reports whether this node leads, alone, a cluster that it has started and that holds nothing
// yet: no topic, no ACL and no broker in service.
func (c *Controller) Unused() bool {
	img := c.Image()
	if !c.Active() || img.NumTopics() > 0 || img.ContinuationAfter(0) != nil || len(c.log.Voters()) > 1 {
		return false
	}
	for range img.ACLs() {
		return false
	}
	for b := range img.Brokers() {
		if !b.Fenced {
			return false
		}
	}
	return true
}

// reportOlderCluster tells Config.OlderCluster of a node that belongs to an older cluster, and
// reports whether this one is unused.
func (c *Controller) reportOlderCluster(witness string) bool {
	unused := c.Unused()
	if unused && c.olderCluster != nil {
		c.olderCluster(witness)
	}
	return unused
}

// showsOlderCluster reports whether a Fetch comes from a broker of an older cluster, while this one
// is unused.
func (o *observers) showsOlderCluster(from access.Caller, req *kmsg.FetchRequest) bool {
	if !isKafkaNode(from) || len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 || !o.c.Unused() {
		return false
	}
	asked, replica := &req.Topics[0].Partitions[0], replicaOf(req)
	otherID := req.ClusterID != nil && *req.ClusterID != o.c.clusterID
	if asked.FetchOffset <= 0 || !otherID && o.judge(replica, from, asked) == follows {
		return false
	}
	return o.c.reportOlderCluster(fmt.Sprintf("broker %d at %s", replica, from.Host))
}
