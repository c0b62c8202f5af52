package controller

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"yakt/records"
)

// loseNextBatch blocks the log until lose is called. The log then refuses the first batch that has waited, as raft does
// during a transfer of leadership that fails, and so drops those that follow it. The node stays the active controller.
func (l *fakeLog) loseNextBatch() (lose func()) {
	block := make(chan struct{})
	l.work <- func() { <-block }
	l.hook(func(records.Batch) error {
		l.hook(nil, nil)
		return errors.New("a transfer of leadership is in progress")
	}, nil)
	return func() { close(block) }
}

// TestEarlyFencingDoesNotRestOnLostRecords lets 12 lose power. While its fencing is in flight, 11 crashes and seems to
// need no successor. Then the log loses that fencing, so 12 is back in the ISRs, and 11 must not leave them to it.
// The sizes decide whether the early fencing is by then queued, planned and postponed, or between two steps.
func TestEarlyFencingDoesNotRestOnLostRecords(t *testing.T) {
	for _, stepRecords := range []int{11, 14, 21, 100} {
		for _, maxBatch := range []int{0, 600, 1000} {
			t.Run(fmt.Sprintf("steps of %d, batches of %d", stepRecords, maxBatch), func(t *testing.T) {
				sizes := func(cfg *Config) { cfg.Settings.StepRecords, cfg.MaxBatch = stepRecords, maxBatch }
				inSite(t, sizes, loseFencingBeforeACrash)
			})
		}
	}
}

func loseFencingBeforeACrash(s *site) {
	whole, emptied := s.startFollower(11, ""), s.startFollower(12, "")
	createOn(s.t, s.c, "orders", 11, 12)
	emptied.losePower()
	s.run(testSession-time.Second, whole)

	lose := s.l.loseNextBatch()
	s.pass(time.Second + 2*tickInterval)
	whole.crash()
	lose()
	s.pass(time.Second)

	topic, _ := s.c.Image().TopicByName("orders")
	for id := range int32(outagePartitions) {
		if p, _ := topic.Partition(id); p.Leader == 12 {
			s.t.Errorf("partition %d has gone to the broker that died first: %+v", id, p)
		}
	}

	s.pass(2 * testSession)
	emptied.restart()
	s.wantLeader(records.NoLeader)
	whole.restart()
	s.wantLeader(11)
}
