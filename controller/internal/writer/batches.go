package writer

// This file encodes planned records into Kafka's record batches. timestamps.go creates the empty batches.

import (
	"time"

	"yakt/records"
)

// For an operation with many records, a batch reserves its memory at once. Otherwise the buffer would
// grow step by step, to twice the memory.
const (
	// manyRecords is the number of records from which memory is reserved.
	manyRecords = 1000
	// recordBytes is the memory reserved for each record. It is about the size of a partition change.
	recordBytes = 48
)

// addRecords puts all records of an operation into the batch, or none. level is the metadata.version
// before them, which decides the versions of their encodings.
//
// It returns records.ErrBatchFull if they do not fit or have more than maxBytes. After any other error the
// operation is refused, because strange input must not stop the process and nothing has changed yet.
func addRecords(batch *records.BatchBuilder, level records.MetadataVersion, recs []records.Record, maxBytes int) error {
	mark := batch.Savepoint()
	sizeBefore := batch.Size()
	if len(recs) >= manyRecords {
		batch.Reserve(len(recs) * recordBytes)
	}

	for _, r := range recs {
		level = levelFor(r, level)
		err := batch.Add(r, records.VersionOf(r, level))
		if err == nil && batch.Size()-sizeBefore > maxBytes {
			err = records.ErrBatchFull
		}
		if err != nil {
			batch.Rollback(mark)
			return err
		}
	}
	return nil
}

// levelFor returns the metadata.version at which a record is written. That is the level of the
// previous record, unless this record itself sets metadata.version.
func levelFor(r records.Record, previous records.MetadataVersion) records.MetadataVersion {
	feature, ok := r.(*records.FeatureLevel)
	if ok && feature.Name == records.FeatureMetadataVersion {
		return records.MetadataVersion(feature.Level)
	}
	return previous
}

// controlBatch returns the next batch of the log, filled with control records such as LeaderChange.
func (w *Writer) controlBatch(now time.Time, recs []records.ControlRecord) *records.BatchBuilder {
	batch := w.newBatch(now)
	for _, r := range recs {
		if err := batch.AddControl(r); err != nil {
			panic(err) // Control records are small and always encode.
		}
	}
	return batch
}
