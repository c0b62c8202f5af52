package image

// This file has the finalized features (KIP-584): the level of each feature that the whole cluster has agreed on. The
// feature metadata.version (KIP-778) decides which records and fields the log may have.

import (
	"iter"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// MetadataVersion returns the finalized metadata.version, or 0 if there is none yet.
func (i *Image) MetadataVersion() records.MetadataVersion {
	return records.MetadataVersion(i.FeatureLevel(records.FeatureMetadataVersion))
}

// FeatureLevel returns the finalized level of a feature, or 0 if it is off. kraft.version is in
// control records instead, see [Image.KRaftVersion].
func (i *Image) FeatureLevel(name string) int16 {
	level, _ := cow.Get(&i.features, name)
	return level
}

// Features iterates over the finalized features and their levels, by name. This includes
// metadata.version.
func (i *Image) Features() iter.Seq2[string, int16] { return cow.All(&i.features) }

// ELREnabled reports whether partitions have eligible leader replicas (KIP-966).
func (i *Image) ELREnabled() bool { return i.FeatureLevel(records.FeatureELRVersion) >= 1 }

// replayFeatureLevel stores a level, or removes the feature at level 0. It fails on a metadata.version that this
// release does not know.
func (e *Edit) replayFeatureLevel(o *cow.Owner, r *records.FeatureLevel, offset int64) {
	switch {
	case r.Name == records.FeatureKRaftVersion:
		// Control records hold this level, so the record is ignored.
	case r.Level < 0:
		fail(r, offset, "%s level %d", r.Name, r.Level)
	case r.Name == records.FeatureMetadataVersion && !records.MetadataVersion(r.Level).Known():
		fail(r, offset, "unknown metadata.version %d", r.Level)
	case r.Level == 0:
		cow.Delete(&e.head.features, o, r.Name)
	default:
		cow.Set(&e.head.features, o, r.Name, r.Level)
	}
}

// recordLevel returns the level at which the image is written as records. That is its
// metadata.version, or the latest one if it has none. No data is lost, because plans refuse a lower
// level while the image has data that needs the higher one.
func (i *Image) recordLevel() records.MetadataVersion {
	if level := i.MetadataVersion(); level != 0 {
		return level
	}
	return records.LatestMetadataVersion
}
