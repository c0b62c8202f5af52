package wire

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLowerLimitClosesConnectionsAndKeepsBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimited(8)
		var brokers, clients []*limitedConn
		for id := range int32(4) {
			brokers, clients = append(brokers, l.open("10.0.0.1")), append(clients, l.open("10.0.0.1"))
			brokers[id].keep(id)
		}
		open := func(all []*limitedConn) (n int) {
			for _, c := range all {
				if isOpen(c) {
					n++
				}
			}
			return n
		}
		l.resize(4)
		if open(brokers) < 2 || open(brokers)+open(clients) != 4 {
			t.Errorf("%d brokers and %d clients are left", open(brokers), open(clients))
		}
		l.resize(1)
		if c := l.open("10.0.0.2"); !isOpen(c) || open(brokers)+open(clients) != 0 {
			t.Error("a new connection does not take the only place")
		}
	})
}

func TestConnectionsBeyondTheRateWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := admission{limits: Limits{Rate: 2}}
		for i := range 20 {
			if wait, _ := a.enter("10.0.0.1", false); wait > 0 {
				t.Fatalf("connection %d waits, although the rate was unused", i)
			}
		}
		if wait, ok := a.enter("10.0.0.1", false); !ok || wait != time.Second/2 {
			t.Errorf("the next one waits %v, admitted: %v", wait, ok)
		}
		if wait, _ := a.enter("10.0.0.1", true); wait > 0 {
			t.Error("a controller waits")
		}
	})
}
