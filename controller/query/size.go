package query

// This file limits the size of a response. Without a limit, a small request could ask for more than the process has memory
// for. So each query that lists things counts their encoded size as it adds them, and stops once that exceeds the limit.
// A list of errors needs no count: package bounded limits the entries of the request, and errortext.Budget the messages.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/records/text/errortext"
)

// maxResponseBytes limits one encoded response. A million partitions with three replicas take
// 42 MB in Metadata, and the configs of 20,000 topics take 50 MB in DescribeConfigs. In memory a
// response takes up to three times as much, and its encoded form comes on top.
const maxResponseBytes = 128 << 20

// responseSize counts the bytes of one response while a query builds it.
type responseSize struct {
	// limit is the largest number of bytes that the response may have.
	limit int
	// bytes is the size so far. It includes the items that did not fit, so after the first of them no other one does.
	bytes int
	// reserved counts the messages for which reserveEntry has made room.
	reserved errortext.Budget
}

// startSizeCount begins the count for a new response. The context keeps it for Exceeded.
func (q *Context) startSizeCount() *responseSize {
	q.size = &responseSize{limit: maxResponseBytes}
	if q.MaxResponseBytes > 0 {
		q.size.limit = q.MaxResponseBytes
	}
	return q.size
}

// Exceeded reports whether the latest response was cut off at MaxResponseBytes.
func (q *Context) Exceeded() bool { return q.size != nil && q.size.exceeded() }

// add counts n more bytes, whether or not they fit.
func (s *responseSize) add(n int) { s.bytes += n }

// reserveEntry counts an entry that the response has in any case, with the error message that it gets after the limit.
// Otherwise a million such errors would come on top of a full response.
func (s *responseSize) reserveEntry(name, tooLarge string) {
	// This stands for the small fields of the entry, such as its error code.
	const fixedBytes = 8
	s.add(fixedBytes + stringBytes(name) + nullableBytes(s.reserved.Keep(&tooLarge)))
}

// exceeded reports whether an item did not fit.
func (s *responseSize) exceeded() bool { return s.bytes > s.limit }

// hasRoom reports whether n more bytes would fit.
func (s *responseSize) hasRoom(n int) bool { return s.bytes+n <= s.limit }

// errTooLarge is the error for items that do not fit.
var errTooLarge = kerr.PolicyViolation

// tooLargeMessage returns the message that belongs to errTooLarge. The advice tells how to ask for less.
func (s *responseSize) tooLargeMessage(advice string) string {
	limitInMiB := s.limit >> 20
	return fmt.Sprintf("The response would exceed %d MiB; %s.", limitInMiB, advice)
}

const (
	// lengthBytes is what the length of a string or a list is counted as, which is its longest form.
	lengthBytes = 4
	// int32Bytes is the encoded size of an int32, such as the id of a broker.
	int32Bytes = 4
	// int64Bytes is the encoded size of an int64 or a float64.
	int64Bytes = 8

	// minPartitionBytes is the smallest encoded size of a partition, without its replicas: the error code, the id, the
	// leader, and a byte for each of its three lists.
	minPartitionBytes = 2 + 4 + 4 + 3
	// usualPartitionBytes is the encoded size of a partition with three replicas, all of which are in its ISR too.
	usualPartitionBytes = minPartitionBytes + 2*3*int32Bytes
)

// stringBytes returns the encoded size of a string.
func stringBytes(s string) int { return lengthBytes + len(s) }

// nullableBytes returns the encoded size of a string that may be null.
func nullableBytes(s *string) int {
	if s == nil {
		return lengthBytes
	}
	return stringBytes(*s)
}

// int32sBytes returns the encoded size of a list, with its length.
func int32sBytes(list []int32) int { return lengthBytes + int32Bytes*len(list) }

// replicasBytes returns the encoded size of lists of replicas, without their lengths.
func replicasBytes(lists ...[]int32) int {
	n := 0
	for _, list := range lists {
		n += int32Bytes * len(list)
	}
	return n
}
