package brokerinfo

import (
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

func TestSizesHaveOnlyWhatTheBrokersReported(t *testing.T) {
	withSizedCluster(t, func(c *sizedCluster) {
		sizes := c.collector.Sizes(SizesQuery{Image: c.img, Now: time.Now(), Live: func(int32) bool { return true }, Wait: true})

		// Partition 1 stands for one that is added after the collection.
		for id, reported := range map[int32]bool{0: true, 1: false} {
			if size := sizes.CopySize(image.PartitionKey{Topic: records.UUID{1}, ID: id}); (size > 0) != reported {
				c.t.Errorf("partition %d has %d bytes", id, size)
			}
		}
		for path, reported := range map[string]bool{"": true, "/other": false} {
			if _, found := sizes.Directory(1, path); found != reported {
				c.t.Errorf("the directory %q is found: %t", path, found)
			}
		}
	})
}
