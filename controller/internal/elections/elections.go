// Package elections decides who leads a partition over time. Package plan holds each election, and can do so from the metadata
// alone. This package has the elections that need more: what the brokers say about their logs, and the time to wait for that.
// It works beside the writer, on the published image, and returns plans that the writer checks against its head.
//
// The first word of a file's name is its family:
//
//	recovery  unclean recovery: finds the best log of a partition whose replicas have all crashed
//	handover  whether a new leader has the records of the present one; the balancer asks that too
//	return    when leaders return to their preferred broker
//	elect     the evidence and the objections of `yakt elect`
package elections

import "time"

// hasPassed reports whether two times are at least d apart, so a clock that is set back far ends a wait too.
func hasPassed(d time.Duration, since, now time.Time) bool { return now.Sub(since).Abs() >= d }
