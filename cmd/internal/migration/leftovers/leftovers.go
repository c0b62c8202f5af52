// Package leftovers finds what Apache's controllers will treat differently once they have YAKt's log.
package leftovers

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/query"
)

// maxNamed limits the partitions that a warning lists.
const maxNamed = 10

// Warnings returns the lines that an operator must read before a hand-back, or nil.
func Warnings(img *image.Image) []string {
	lines := query.GoalsLeft(img)

	var names []string
	total := 0
	img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if !mayElectEmptyReplica(img, p) {
			return true
		}
		total++
		if total <= maxNamed {
			names = append(names, fmt.Sprintf("%s-%d", t.Name, id))
		}
		return true
	})
	if total == 0 {
		return lines
	}

	list := strings.Join(names, ", ")
	if total > maxNamed {
		list += fmt.Sprintf(" and %d more", total-maxNamed)
	}
	return append(lines, "Some partitions are offline because a broker no longer has their log directory: "+list+". "+
		"Apache's controller elects that broker even on an empty disk, and the other replicas then delete their records. "+
		"Give these partitions a leader first, as `yakt status` says, or keep that broker stopped.")
}

// mayElectEmptyReplica reports whether a partition relies on a replica whose directory is gone, while
// another replica may have its records.
func mayElectEmptyReplica(img *image.Image, p *image.Partition) bool {
	if p.HasLeader() || len(p.Replicas) < 2 {
		return false
	}
	return slices.ContainsFunc(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), func(id int32) bool {
		b, registered := img.Broker(id)
		dir, isReplica := p.Directory(id)
		return registered && isReplica && !b.HasOnlineDir(dir)
	})
}
