// Package leftovers finds what Apache's controllers will treat differently once they have YAKt's log. A rollback
// prints that as warnings. There are three such things:
//
//   - They ignore the goals of YAKt's balancer, and never remove its throttles.
//   - They elect a replica whose log directory is gone, where YAKt keeps the partition offline.
//   - They ignore the assignments of replicas to new log directories that YAKt has deferred.
package leftovers

import (
	"fmt"
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

// maxNamed limits the partitions that a warning lists.
const maxNamed = 10

// Warnings returns the lines that an operator must read before a rollback, or nil.
func Warnings(img *image.Image) []string {
	lines := report.GoalsLeft(img)

	if partitions := listPartitionsAtRisk(img); partitions != "" {
		lines = append(lines, "Some partitions are offline because a broker no longer has their log directory: "+partitions+". "+
			"Apache's controller elects that broker even on an empty disk, and the other replicas then delete their records. "+
			"Give these partitions a leader first, as `yakt status` says, or keep that broker stopped.")
	}

	if brokers := slices.Sorted(maps.Keys(report.BrokersWithNewReplicas(img))); len(brokers) > 0 {
		lines = append(lines, fmt.Sprintf("These brokers have replicas of offline partitions in a new log directory: %v. "+
			"Apache's controller may never learn of that directory, and could then not elect these replicas even when they are in "+
			"sync. Give these partitions a leader first, or restart the brokers once the partitions have a leader.", brokers))
	}
	return lines
}

// MayLoseRecords reports whether Apache's controllers could elect an empty replica, so that the others delete their records.
func MayLoseRecords(img *image.Image) bool { return listPartitionsAtRisk(img) != "" }

// listPartitionsAtRisk names the first partitions for which Apache's controller may elect an empty replica, and counts
// the rest. The text is empty if there are none.
func listPartitionsAtRisk(img *image.Image) string {
	var names []string
	total := 0
	img.EachPartition(func(topic *image.Topic, id int32, partition *image.Partition) bool {
		if !mayElectEmptyReplica(img, partition) {
			return true
		}
		total++
		if total <= maxNamed {
			names = append(names, fmt.Sprintf("%s-%d", topic.Name, id))
		}
		return true
	})

	return printed.ListOf(names, total)
}

// mayElectEmptyReplica reports whether an offline partition relies on a replica whose directory is gone, while
// another replica may have its records.
func mayElectEmptyReplica(img *image.Image, partition *image.Partition) bool {
	hasOtherReplica := len(partition.Replicas) >= 2
	if partition.HasLeader() || !hasOtherReplica {
		return false
	}

	// The next leader comes from the ISR, the eligible leader replicas or the last known leader (KIP-966).
	candidates := slices.Concat(partition.ISR, partition.ELR, partition.LastKnownELR)
	return slices.ContainsFunc(candidates, func(id int32) bool {
		broker, isRegistered := img.Broker(id)
		dir, isReplica := partition.Directory(id)
		return isRegistered && isReplica && !broker.HasOnlineDir(dir)
	})
}
