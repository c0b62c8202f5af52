// Package records reads and writes Kafka's metadata records, record batches and checkpoints. The
// bytes are those of Apache Kafka 4.4.
//
//	record.go, codec.go          one framed record; the codec, which walks a type's list of fields
//	values.go, lists.go          the kinds of fields
//	varint.go, utf8.go           integers of variable length; invalid UTF-8 as Java reads it
//	uuid.go, replicakey.go       Kafka's ids; the identity of a voter
//	json.go                      records as JSON, in the format of Apache's tools
//	version.go                   the record versions of each metadata.version
//	batch.go, builder.go         read, check and build v2 record batches
//	envelope.go                  the envelope of each record in a batch
//	reader.go                    read batches from a stream
//	control.go, controlcodec.go  control records: leader change, snapshot header, voters and others
//	checkpoint.go                snapshot files (.checkpoint)
//	sequence.go                  decides which batches count in the log
//	restored.go                  how other controllers continue a log, as after a migration or a restore
//	rollback.go                  the entry that hands a log back to Apache's controllers
//	strict.go                    refuse records that no controller writes
//	topics.go, brokers.go …      the record types, one domain in each file
//
// Readers accept all input that Apache's readers accept, except the record versions that [ReadRecord]
// names. They never panic, and they allocate at most a small multiple of the input. The package starts
// no goroutines, holds no locks and does I/O only through the readers and writers of its callers.
package records
