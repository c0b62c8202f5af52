package liveness

import (
	"testing"
	"time"

	"yakt/records"
)

// partlyFenced returns a cluster in which broker 1 has crashed, and has left the topic "three", but not the topic "two".
func partlyFenced(t *testing.T) (c *cluster, crashed, second, third *broker) {
	c, crashed, second, third = serving(t)
	c.createTopic("two", 1, 1, 2)
	c.createTopic("three", 1, 1, 2, 3)
	crashed.crash()
	c.pass(2*atOnce, second, third)
	if crashed.registered().Fenced || c.writer.Image().NumLed(1) != 1 || c.writer.Image().NumLed(2) != 1 {
		t.Fatalf("the fencing is not partial: %s", &c.log)
	}
	return c, crashed, second, third
}

// growISR lets broker 3 join the ISR of the topic "two".
func (c *cluster) growISR() {
	two, _ := c.writer.Image().TopicByName("two")
	change := records.NewPartitionChange(two.ID, 0)
	change.ISR = []int32{1, 2, 3}
	c.write(change)
}

func TestPartialFencingIsReportedOnceAndEndsWithTheSession(t *testing.T) {
	c, crashed, second, third := partlyFenced(t)
	if got := crashed.fencedAfter(second, third); got != testSession-2*atOnce || c.writer.Image().NumLed(2) != 2 {
		t.Errorf("the broker is fenced after %v more, and its successor leads %d partitions", got, c.writer.Image().NumLed(2))
	}
	if c.PartlyFenced.Load() != 1 || c.FencedEarly.Load() != 0 || c.Expired.Load() != 1 || c.logged("removing it from some ISRs") != 1 {
		t.Errorf("%d partial fencings, %d early ones and %d expiries: %s", c.PartlyFenced.Load(), c.FencedEarly.Load(), c.Expired.Load(), &c.log)
	}
}

func TestPartialFencingIsCompletedOnceEachPartitionHasTwoSuccessors(t *testing.T) {
	c, crashed, second, third := partlyFenced(t)
	c.growISR()
	if got := crashed.fencedAfter(second, third); got != tick || c.FencedEarly.Load() != 1 {
		t.Errorf("the broker is fenced %v after the ISR has grown: %s", got, &c.log)
	}
}

func TestPartialFencingCountsAgainstTheLimits(t *testing.T) {
	c, _, second, third := partlyFenced(t)
	third.crash()
	c.pass(time.Second, second)
	if third.registered().Fenced || c.logged("only one rack") != 1 {
		t.Errorf("a second broker is fenced early: %s", &c.log)
	}
}

func TestProcessThatReturnsFromAPartialFencingIsNotFencedEarlyAgain(t *testing.T) {
	c, crashed, second, third := partlyFenced(t)
	crashed.connect()
	crashed.beat(nil)
	c.growISR()
	crashed.crash()
	if got := crashed.fencedAfter(second, third); got != testSession {
		t.Errorf("the process has returned from a partial fencing, and its next crash is fenced after %v", got)
	}
}

// A lost batch calls the second fencing off before it has begun. That must not erase the memory of the first one.
func TestCalledOffFencingAfterAPartialOneKeepsTheLimit(t *testing.T) {
	c, crashed, second, third := partlyFenced(t)
	c.growISR()
	c.fillWriter()
	c.pass(tick, second, third)
	c.loseBatchesInFlight()
	c.unblock()

	crashed.connect()
	crashed.beat(nil)
	crashed.crash()
	if got := crashed.fencedAfter(second, third); got != testSession {
		t.Errorf("the process has returned from a partial fencing, and its next crash is fenced after %v", got)
	}
}
