package query

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// maxResponseBytes limits one encoded response. A million partitions with three replicas take
// 42 MB in Metadata, and the configs of 20,000 topics take 50 MB in DescribeConfigs. In memory a
// response takes up to three times as much, and its encoded form comes on top.
const maxResponseBytes = 128 << 20

// responseSize counts the bytes of one response while a query builds it. Without it a small
// request could ask for more than the process has memory for. Each query that lists things counts
// them as it adds them. A list of errors needs no count, because the request has an item for each.
type responseSize struct {
	limit, bytes int
}

func (q *Context) startSizeCount() *responseSize {
	q.size = &responseSize{limit: maxResponseBytes}
	if q.MaxResponseBytes > 0 {
		q.size.limit = q.MaxResponseBytes
	}
	return q.size
}

// Exceeded reports whether the latest response was cut off at MaxResponseBytes.
func (q *Context) Exceeded() bool { return q.size != nil && q.size.exceeded() }

// fits counts n more bytes and reports whether the response may still grow. After the first item
// that does not fit, no other does.
func (s *responseSize) fits(n int) bool {
	s.bytes += n
	return s.bytes <= s.limit
}

// exceeded reports whether an item did not fit.
func (s *responseSize) exceeded() bool { return s.bytes > s.limit }

// errTooLarge is the error for items that do not fit.
var errTooLarge = kerr.PolicyViolation

// tooLargeMessage returns the message that belongs to errTooLarge. The advice tells how to ask for less.
func (s *responseSize) tooLargeMessage(advice string) string {
	return fmt.Sprintf("The response would exceed %d MiB; %s.", s.limit>>20, advice)
}

// Sizes of encoded values, with the longest form of their length.
const lengthBytes = 4

func stringBytes(s string) int { return lengthBytes + len(s) }

func nullableBytes(s *string) int {
	if s == nil {
		return lengthBytes
	}
	return stringBytes(*s)
}

func int32sBytes(list []int32) int { return lengthBytes + 4*len(list) }

// minPartitionBytes is the smallest encoded size of a partition, without its replicas.
const minPartitionBytes = 2 + 4 + 4 + 3

// usualPartitionBytes is the encoded size of a partition with three replicas.
const usualPartitionBytes = minPartitionBytes + 2*3*4

// replicasBytes returns the encoded size of lists of replicas, without their lengths.
func replicasBytes(lists ...[]int32) int {
	n := 0
	for _, list := range lists {
		n += 4 * len(list)
	}
	return n
}
