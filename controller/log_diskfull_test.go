package controller

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
	"yakt/integration/harness/brokerstub"
	"yakt/records"
)

// diskFull rejects all batches that a log rejects once the reserve of its disk is used up.
func diskFull(b records.Batch) error {
	if b.Control() {
		return nil
	}
	return fmt.Errorf("the disk is nearly full: %w", syscall.ENOSPC)
}

func TestChangesOnAFullDiskHaveAStorageError(t *testing.T) {
	c, l := start(t)
	register(t, c, 101)
	l.mu.Lock()
	l.refuse = diskFull
	l.mu.Unlock()
	r := handle[*kmsg.UnregisterBrokerResponse](t, c, unregisterRequest(101))
	if r.ErrorCode != kerr.KafkaStorageError.Code || r.ErrorMessage == nil {
		t.Errorf("%+v", r)
	}
	manual, err := c.Run(t.Context(), script, plan.Unregistration(101))
	if err != nil || manual.Refusal == nil || manual.Refusal.Err != kerr.KafkaStorageError {
		t.Errorf("%+v, %v", manual, err)
	}
	if _, ok := c.Image().Broker(101); !ok || !c.Active() {
		t.Error("reads no longer work")
	}
	l.mu.Lock()
	l.refuse = nil
	l.mu.Unlock()
	if a, err := c.Run(t.Context(), script, plan.Unregistration(101)); err != nil || a.Refusal != nil {
		t.Errorf("with free space: %+v, %v", a, err)
	}
}

// TestTakeoverOnAFullDiskBacksOff counts the attempts, because each one leaves a LeaderChange in
// the log.
func TestTakeoverOnAFullDiskBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		settings := plan.Settings{MetadataVersion: records.DefaultMetadataVersion}
		c := New(Config{NodeID: 1, Brokers: new(brokerstub.Brokers), ListenerName: "CONTROLLER", Settings: settings})
		l := newFakeLog(c)
		var opened atomic.Int32
		l.refuse = func(b records.Batch) error {
			if b.Control() {
				opened.Add(1)
			}
			return diskFull(b)
		}
		c.Start(l)
		defer func() {
			c.Close()
			l.close()
		}()
		time.Sleep(5 * time.Minute) // virtual
		if n := opened.Load(); n < 10 || n > 40 || c.Active() {
			t.Errorf("%d attempts, active %v", n, c.Active())
		}
		l.mu.Lock()
		l.refuse = nil
		l.mu.Unlock()
		time.Sleep(maxActivationBackoff + 2*tickInterval)
		if !c.Active() {
			t.Error("the disk has space, but the node did not take over")
		}
	})
}
