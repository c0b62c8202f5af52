package handback

import (
	"errors"
	"io"
	"slices"
	"strings"

	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
)

// firstWithVoters is the first metadata.version of Kafka 3.9. Older releases know no voters in the log.
const firstWithVoters records.MetadataVersion = 21

// oldestKafka returns the oldest release that knows all feature levels in the log, such as 4.1.
// A level that was lowered again counts while the log has its record.
func oldestKafka(log *raftlog.Log, img *image.Image) (string, error) {
	newest := max(firstWithVoters, img.MetadataVersion())
	see := func(r records.Record) {
		if f, ok := r.(*records.FeatureLevel); ok {
			newest = max(newest, introducedBy(f))
		}
	}
	for _, id := range snapshots(log) {
		file, err := log.OpenSnapshot(id)
		if err == nil {
			err = errors.Join(datadir.EachRecord(io.NewSectionReader(file, 0, file.Size()), see), file.Close())
		}
		if err != nil {
			return "", err
		}
	}
	err := eachBatch(log, func(b records.Batch) {
		for raw, err := range b.Records() {
			if err == nil && !b.Control() && records.KeyOf(raw.Value) == records.KeyFeatureLevel {
				all, _ := b.Decode() // the node has applied it
				for _, r := range all {
					see(r)
				}
				return
			}
		}
	})
	release, _, _ := strings.Cut(newest.String(), "-")
	return release, err
}

// introducedBy returns the first metadata.version whose clusters have a feature level by default.
func introducedBy(f *records.FeatureLevel) records.MetadataVersion {
	if f.Name == records.FeatureMetadataVersion {
		return records.MetadataVersion(f.Level)
	}
	reaches := func(d *records.FeatureLevel) bool { return d.Name == f.Name && d.Level >= f.Level }
	for v := records.MinMetadataVersion; f.Level > 0 && v <= records.LatestMetadataVersion; v++ {
		if slices.ContainsFunc(records.FeatureDefaults(v), reaches) {
			return v
		}
	}
	return 0
}
