package writer

// This file paces the steps of a mass change by the speed of the log (docs/design/log-and-writer.md#steps-are-pipelined).
// A request waits for the step that is being planned, so steps should be short. But each step costs a commit, so with
// slow disks short steps would delay the change itself, while requests mainly wait for the disks anyway.

import "time"

const (
	// minStepRecords is the size of the first step with fast disks. Its plan takes a few milliseconds if each partition has
	// a topic of its own.
	minStepRecords = 1000
	// maxStepRecords is the size of a step with very slow disks. Apache's controller writes no more in one operation.
	maxStepRecords = 10_000
	// commitTimePerRecord is the part of the commit time for which a step gets one record. So the steps in flight hold
	// about as many records as the writer can plan during one commit.
	commitTimePerRecord = 10 * time.Microsecond
	// stepPlanTime is the time for which later steps are sized. The partitions of large topics are several times as quick
	// to plan, and short steps of those would spend a third of the CPU time on their commits.
	stepPlanTime = 4 * time.Millisecond

	// commitWindow is the least time for which commitTimes remembers a commit. An idle cluster has one every five seconds.
	commitWindow = 10 * time.Second
)

// commitTimes knows how long the log needs for a commit. It keeps the shortest recent time, because the others include
// the wait behind large batches. With those, long steps would seem to call for still longer ones.
type commitTimes struct {
	// current and previous are the shortest times in the latest two windows.
	current, previous time.Duration
	// windowBegan is when the current window began. It is zero before the first commit.
	windowBegan time.Time
}

// observe takes the time of a commit that has just ended.
func (c *commitTimes) observe(took time.Duration, now time.Time) {
	switch {
	case c.windowBegan.IsZero():
		*c = commitTimes{current: took, previous: took, windowBegan: now}
	case now.Sub(c.windowBegan).Abs() >= commitWindow: // The clock may have gone back.
		*c = commitTimes{current: took, previous: c.current, windowBegan: now}
	default:
		c.current = min(c.current, took)
	}
}

// shortest returns the time of the quickest recent commit.
func (c *commitTimes) shortest() time.Duration { return max(min(c.current, c.previous), 0) }

// stepRecords returns the least number of partitions that a step should change.
func (w *Writer) stepRecords() int {
	forCommit := int(w.commits.shortest() / commitTimePerRecord)
	return min(max(forCommit, minStepRecords), maxStepRecords)
}

// stepRecordsOf returns the number of partitions that the next step of an operation should change. That is as many as fit
// into stepPlanTime at the speed of its previous step, but at least stepRecords.
func (w *Writer) stepRecordsOf(op *Operation) int {
	inTime := 0
	if op.lastPlanTime > 0 {
		inTime = int(time.Duration(op.lastStepRecords) * stepPlanTime / op.lastPlanTime)
	}
	return max(w.stepRecords(), min(inTime, maxStepRecords))
}

// stepOutlastsCommit reports whether an operation is between two steps, and its latest step took longer than a commit.
// The next step can then wait for the commit of quick changes, and the operation still gets half of the time.
func (w *Writer) stepOutlastsCommit(op *Operation) bool {
	return op.begun && op.lastPlanTime > w.commits.shortest()
}
