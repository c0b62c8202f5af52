package sim

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Where brokers have records, it matters when a Fetch is sent, arrives and is answered. So it
// travels over a network, and waits at the end of the log as it does in a real controller.

// fetchAndWait sends a Fetch, and the next one as soon as it has the response.
func (b *broker) fetchAndWait() {
	w, f := b.w, &b.follower
	if b.sickness.metadataHung {
		b.after(w.pace.fetch, b.fetchAndWait)
		return
	}
	n := w.randomNode()
	if f.leader.id > 0 {
		n = w.nodes[f.leader.id-1]
	}
	if !n.up || w.now < b.cutUntil {
		f.leader.id = -1
		b.after(w.pace.fetch/5, b.fetchAndWait)
		return
	}
	if f.snapshot != nil { // The operator has emptied its copy of the log.
		b.fetchSnapshot(n)
		b.after(2*b.latency(), b.fetchAndWait)
		return
	}
	if b.connection != nil && b.connection.to != (processKey{n.id, n.incarnation}) {
		b.disconnect()
	}
	ctx, req, over := b.connect(), b.fetchRequest(), false
	b.connection.to = processKey{n.id, n.incarnation}
	b.after(w.pace.requestTimeout+w.pace.fetch, func() {
		if !over {
			over, f.leader.id = true, -1
			b.disconnect()
			b.fetchAndWait()
		}
	})
	incarnation, wasStranded := b.incarnation, f.stranded != 0
	receive := func(resp *kmsg.FetchResponse, refusedRightly, closes bool) {
		if over || b.incarnation != incarnation || b.starved && hasRecords(resp) {
			return
		}
		over = true
		if b.haltsAt(resp) {
			w.count("brokers halted by a second leader")
			f.hasHalted = true
			b.kill(w.pace.session)
			return
		}
		pause := time.Duration(0)
		if ctx.Err() == nil && !refusedRightly {
			b.handleFetch(n, resp)
		}
		if n.term < f.leader.epoch || closes && f.stranded != 0 { // The node is of another history, so the broker looks for another leader.
			f.leader.id = -1
		}
		if ctx.Err() != nil || f.leader.id != n.id {
			pause = w.pace.fetch / 5
		}
		if f.stranded != 0 || withholds(resp) { // A real controller holds the Fetch of a broker that waits.
			pause = w.pace.fetch
		}
		b.after(pause, b.fetchAndWait)
	}
	n.after(b.latency(), func() {
		if ctx.Err() != nil {
			return
		}
		finish, _ := n.ctl.Begin(ctx, raftClient(b.id), req)
		b.recordFetch(n)
		n.hold(req, func() {
			n.answersOtherProcess = wasStranded && b.incarnation != incarnation
			resp, err := finish() // an error only closes the connection
			n.answersOtherProcess = false
			answer := resp.(*kmsg.FetchResponse)
			if !wasStranded && f.stranded == 0 {
				b.checkWithholding(n, req, answer)
			}
			if w.rewinds != nil && b.incarnation == incarnation && !over {
				b.checkFetchAfterRewind(n, answer)
			}
			refusedRightly := answer.ErrorCode == kerr.BrokerNotAvailable.Code && n.catchesUpWithNewEpoch()
			history := w.oracle
			b.after(b.latency(), func() {
				// A restore takes no time here. No real response outlasts one, so this Fetch times out.
				if w.oracle == history {
					receive(answer, refusedRightly, err != nil)
				}
			})
		})
	})
}

func hasRecords(resp *kmsg.FetchResponse) bool {
	return len(resp.Topics) > 0 && len(resp.Topics[0].Partitions[0].RecordBatches) > 0
}

// latency is the time that a message takes between a broker and a controller.
func (b *broker) latency() time.Duration { return 200*time.Microsecond + b.delay }

// hold answers a Fetch once there is something to tell, or when its time is up.
func (n *node) hold(req *kmsg.FetchRequest, answer func()) {
	answered := false
	once := func() {
		if !answered {
			answered = true
			answer()
		}
	}
	if n.w.now < n.guesses.watchesUntil {
		n.tickSoon()
	}
	if !n.ctl.Active() || req.Topics[0].Partitions[0].FetchOffset != n.endOffset {
		once()
		return
	}
	n.waitingFetches = append(n.waitingFetches, once)
	n.after(n.w.pace.fetch, once)
}

// answerWaitingFetches follows new records, and the signs of a crash.
func (n *node) answerWaitingFetches() {
	for _, answer := range n.waitingFetches {
		answer()
	}
	n.waitingFetches = nil
}
