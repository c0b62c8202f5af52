package data

// This file turns a record batch of the metadata log into one line of JSON, for `yakt dump`. The line has the fields of
// the batch's header (Kafka's DefaultRecordBatch), and then its records. A batch has either metadata records, or control
// records, which concern the quorum itself. The functions append to a buffer, so that a large log can reuse one.

import (
	"encoding/json"
	"fmt"
	"strings"

	"yakt/controller/query"
	"yakt/records"
)

// appendBatch appends a batch as JSON. An unreadable record appears there as an object with its error. appendBatch
// returns the first such error, or with --strict that of a batch which Kafka would have written differently.
func (c *Dump) appendBatch(dst []byte, b records.Batch) ([]byte, error) {
	dst = fmt.Appendf(dst, `{"baseOffset":%d,"batchLength":%d,"partitionLeaderEpoch":%d,"magic":%d,"crc":%d,`,
		b.BaseOffset(), b.LengthField(), b.LeaderEpoch(), b.Magic(), b.CRC())
	dst = fmt.Appendf(dst, `"attributes":%d,"lastOffsetDelta":%d,"baseTimestamp":%d,"maxTimestamp":%d,`,
		b.Attributes(), b.LastOffsetDelta(), b.Timestamp(), b.MaxTimestamp())
	dst = fmt.Appendf(dst, `"producerId":%d,"producerEpoch":%d,"baseSequence":%d,"recordCount":%d,"control":%t,"records":[`,
		b.ProducerID(), b.ProducerEpoch(), b.BaseSequence(), b.Count(), b.Control())

	var firstErr error
	if c.Strict {
		firstErr = b.Check()
	}

	needsComma := false
	for raw, err := range b.Records() {
		if needsComma {
			dst = append(dst, ',')
		}
		needsComma = true

		recordStart := len(dst)
		if err == nil {
			if b.Control() {
				dst, err = appendControl(dst, raw)
			} else {
				dst, err = c.appendRecord(dst, raw)
			}
		}
		if err == nil {
			continue
		}

		// The error replaces what has been appended of the record, so the line stays valid JSON.
		dst = appendError(dst[:recordStart], err)
		if firstErr == nil {
			firstErr = fmt.Errorf("offset %d: %w", raw.Offset, err)
		}
	}
	return append(dst, "]}"...), firstErr
}

// appendRecord appends a metadata record. Without --secrets, it hides password hashes and sensitive configs.
func (c *Dump) appendRecord(dst []byte, raw records.RawRecord) ([]byte, error) {
	record, version, err := c.readRecord(raw.Value)
	if err != nil {
		return dst, err
	}
	if !c.Secrets {
		record = query.WithoutSecrets(record)
	}

	// The API key appears twice: as the name of the record's type, and as a number.
	dst = fmt.Appendf(dst, `{"offset":%d,"type":"%s","apiKey":%[2]d,"version":%d,"json":`, raw.Offset, record.APIKey(), version)
	dst, err = records.AppendJSON(dst, record, version)
	if err != nil {
		return dst, err
	}
	dst = appendUnknownTags(dst, record)
	return append(dst, '}'), nil
}

// readRecord decodes the value of a metadata record, and returns the version of its schema too.
func (c *Dump) readRecord(value []byte) (records.Record, int16, error) {
	if c.Strict {
		return records.ReadRecordStrict(value)
	}
	return records.ReadRecord(value)
}

// appendControl appends a control record.
func appendControl(dst []byte, raw records.RawRecord) ([]byte, error) {
	record, err := records.ReadControl(raw.Key, raw.Value)
	if err != nil {
		return dst, err
	}

	// The type appears twice: as a number, and as its name.
	dst = fmt.Appendf(dst, `{"offset":%d,"controlType":%d,"type":"%[2]s","json":`, raw.Offset, record.ControlType())
	dst, err = records.AppendControlJSON(dst, record)
	if err != nil {
		return dst, err
	}
	return append(dst, '}'), nil
}

// appendUnknownTags appends the tagged fields (KIP-482) that the schema does not know, if there are any.
func appendUnknownTags(dst []byte, record records.Record) []byte {
	tags := records.UnknownTags(record)
	if len(tags) == 0 {
		return dst
	}

	dst = append(dst, `,"unknownTaggedFields":[`...)
	for i, tag := range tags {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = fmt.Appendf(dst, `{"tag":%d,"hex":"%x"}`, tag.Tag, tag.Data)
	}
	return append(dst, ']')
}

// appendError appends the object that takes the place of an unreadable record.
func appendError(dst []byte, err error) []byte {
	message := strings.TrimPrefix(err.Error(), "records: ")
	quoted, _ := json.Marshal(message) // That cannot fail for a string.
	return fmt.Appendf(dst, `{"error":%s}`, quoted)
}
