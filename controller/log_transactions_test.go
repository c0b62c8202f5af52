package controller

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// startSmall starts a controller with small batches and a broker. Most operations are transactions.
func startSmall(t *testing.T, maxBatch int) (*Controller, *fakeLog) {
	t.Helper()
	c, l := startWith(t, func(cfg *Config) { cfg.MaxBatch = maxBatch })
	registerManually(t, c, 11, 9092)
	return c, l
}

// hook sets the functions refuse and applied of the log.
func (l *fakeLog) hook(refuse func(records.Batch) error, applied func(records.Batch)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refuse, l.applied = refuse, applied
}

// written returns the log from an offset on: a word for each record, with batches in brackets.
func (l *fakeLog) written(t *testing.T, from int64) string {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	var text []string
	for _, b := range l.batches {
		if b.BaseOffset() < from {
			continue
		}
		var words []string
		if b.Control() {
			words = append(words, "control")
		} else {
			for _, r := range decoded(t, b) {
				words = append(words, strings.TrimPrefix(fmt.Sprintf("%T", r), "*records."))
			}
		}
		text = append(text, "["+strings.Join(words, " ")+"]")
	}
	return strings.Join(text, " ")
}

func decoded(t *testing.T, b records.Batch) []records.Record {
	t.Helper()
	if b.Control() {
		return nil
	}
	rs, err := b.Decode()
	if err != nil {
		t.Error(err)
	}
	return rs
}

// create creates topics and returns the error that they have in common.
func create(t *testing.T, c *Controller, names ...string) int16 {
	t.Helper()
	resp, err := c.Handle(t.Context(), script, createTopics(names...))
	if err != nil {
		t.Fatal(err)
	}
	topics := resp.(*kmsg.CreateTopicsResponse).Topics
	for _, topic := range topics {
		if topic.ErrorCode != topics[0].ErrorCode {
			t.Fatalf("the topics have different errors: %+v", topics)
		}
	}
	return topics[0].ErrorCode
}

func TestLargeOperationIsAppliedAsAWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := startSmall(t, 300)
		from := l.EndOffset()
		inside := 0 // batches before the last one
		l.hook(nil, func(b records.Batch) {
			img := c.Image()
			_, first := img.TopicByName("a")
			_, last := img.TopicByName("d")
			end := l.EndOffset()
			complete := end != from
			if !complete {
				inside++
			}
			if first != complete || last != complete || img.EndOffset() != end {
				t.Errorf("after the batch up to %d of the log up to %d: first topic %v, last topic %v, image up to %d",
					b.EndOffset(), end, first, last, img.EndOffset())
			}
		})
		synctest.Wait() // The operations that open the term must not count below.
		before := c.Metrics()
		if code := create(t, c, "a", "b", "c", "d"); code != 0 {
			t.Fatal(kerr.ErrorForCode(code))
		}
		after := c.Metrics()
		if after.Queued.Count != before.Queued.Count+1 || after.Processed.Count != before.Processed.Count+1 {
			t.Errorf("metrics count %d operations in the queue and %d after it, want one more than %d and %d",
				after.Queued.Count, after.Processed.Count, before.Queued.Count, before.Processed.Count)
		}
		const want = "[BeginTransaction Topic Partition Partition Topic] [Partition Partition Topic] " +
			"[Partition Partition Topic] [Partition Partition EndTransaction]"
		if got := l.written(t, from); got != want || inside != 3 {
			t.Errorf("%d batches before the last one: %s", inside, got)
		}
		first := slices.IndexFunc(l.batches, func(b records.Batch) bool { return b.BaseOffset() == from })
		if begin := decoded(t, l.batches[first])[0].(*records.BeginTransaction); *begin.Name != "CreateTopics" {
			t.Errorf("the name of the transaction is %q", *begin.Name)
		}
		if end := l.EndOffset(); c.Image().EndOffset() != end {
			t.Errorf("the image ends at %d, the log at %d", c.Image().EndOffset(), end)
		}
	})
}

// TestTransactionsDoNotOverlap runs small operations and transactions at the same time.
func TestTransactionsDoNotOverlap(t *testing.T) {
	c, l := startSmall(t, 300)
	from := l.EndOffset()
	var wg sync.WaitGroup
	for i := range int32(10) {
		wg.Go(func() {
			if err := (change{kind: "register", broker: 20 + i, port: 9092}).make(c); err != nil {
				t.Error(err)
			}
		})
		wg.Go(func() {
			req := createTopics(fmt.Sprint("a", i), fmt.Sprint("b", i), fmt.Sprint("c", i))
			if _, err := c.Handle(t.Context(), script, req); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	topics := 0
	for _, part := range strings.Split(l.written(t, from), "BeginTransaction")[1:] {
		inside, _, ended := strings.Cut(part, "EndTransaction")
		n := strings.Count(inside, "Topic")
		other := strings.Contains(inside, "Register") || strings.Contains(inside, "control")
		if n != 3 || !ended || other {
			t.Errorf("in a transaction: %s", inside)
		}
		topics += n
	}
	if topics != 30 {
		t.Errorf("%d topics in transactions", topics)
	}
}

func TestNextLeaderReplacesAnUnfinishedTransaction(t *testing.T) {
	c, l := startSmall(t, 300)
	from := l.EndOffset()
	var once sync.Once
	l.hook(nil, func(b records.Batch) {
		if b.EndOffset() > from+5 {
			once.Do(func() {
				l.mu.Lock()
				l.epoch++ // an election: the log drops the batches of the old term
				l.mu.Unlock()
				go l.notify()
			})
		}
	})
	if code := create(t, c, "a", "b", "c", "d"); code != kerr.NotController.Code {
		t.Fatal(kerr.ErrorForCode(code))
	}
	awaitActive(t, c, l)
	for create(t, c, "other") != 0 { // NOT_CONTROLLER until the node takes over again
	}
	if got := l.written(t, from); !strings.HasPrefix(got, "[control] [Topic") || strings.Contains(got, "Transaction") {
		t.Errorf("%s", got)
	}
	if _, ok := c.Image().TopicByName("a"); ok {
		t.Error("the unfinished transaction was applied")
	}
}
