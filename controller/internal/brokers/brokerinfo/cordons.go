package brokerinfo

// This file decides whether a log directory is cordoned (KIP-1066), for the balancer, the placement and all that people see.

import (
	"path"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
)

// markCordons corrects Cordoned, which a broker's answer has filled, in all directories of that answer. The broker's heartbeats decide.
// They name directories by id, so one whose id is unknown is cordoned if the answer or the broker's config says so. configs may be nil.
func markCordons(dirs []Directory, img *image.Image, b *image.Broker, configs *ConfigCache) {
	configured := configuredCordon(img, b, configs)
	unexplained := 0
	for _, id := range b.CordonedLogDirs {
		if slices.Contains(b.LogDirs, id) {
			unexplained++
		}
	}

	var withoutID []*Directory
	for i := range dirs {
		d := &dirs[i]
		if d.Failed {
			continue
		}
		if cordoned, known := b.CordonsDir(d.ID); known {
			d.Cordoned = cordoned
		} else {
			namesIt := func(entry string) bool { return entry == goals.AllLogDirs || path.Clean(entry) == path.Clean(d.Path) }
			d.Cordoned = d.Cordoned || slices.ContainsFunc(configured, namesIt)
			withoutID = append(withoutID, d)
		}
		if d.Cordoned {
			unexplained--
		}
	}

	for _, d := range withoutID {
		d.MayBeCordoned = !d.Cordoned && unexplained > 0
	}
}

// correctCordons is markCordons for an answer without replicas, which shows no ids.
func (c *Collector) correctCordons(answers []kmsg.DescribeLogDirsResponseDir, img *image.Image, b *image.Broker) {
	known := c.lastDirectoriesOf(b)
	dirs := make([]Directory, len(answers))
	for i, answer := range answers {
		dirs[i] = Directory{Path: answer.Dir, ID: known.find(answer.Dir).ID, Cordoned: answer.IsCordoned}
	}
	markCordons(dirs, img, b, c.Configs)
	for i := range answers {
		answers[i].IsCordoned = dirs[i].Cordoned
	}
}

// configuredCordon returns the entries of the cordoned.log.dirs that a broker has in the metadata, or else in its file, as far as known.
func configuredCordon(img *image.Image, b *image.Broker, configs *ConfigCache) []string {
	if !img.MetadataVersion().HasCordonedDirectories() {
		return nil
	}
	stored, isStored := goals.Cordoned(img, b.ID)
	if isStored || configs == nil {
		return stored
	}
	settings, _ := configs.DirSettings(b)
	return goals.SplitPaths(settings.Cordoned)
}
