package history

// This file fills the gaps in this node's history from the other controllers. A gap is a range of offsets whose
// events the node lacks, for example because it got a snapshot instead of those records. export.go is the other side.
//
// A node asks for the events of a gap one segment at a time, the newest first:
//
//	request   from int64 │ to int64 │ the oldest timestamp of interest int64
//	answer     length int32; -1: ask again soon │ frames as stored

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"yakt/cmd/internal/connect/peers"
	"yakt/raftlog/link"
	"yakt/records/sleep"
	"yakt/wire/minrate"
)

// RPCKind identifies the request for the events of a gap, on a connection between controllers.
const RPCKind byte = peers.KindHistory

// gapRequest is the body of RPCKind. Its fields are sent in this order.
type gapRequest struct {
	// From is the first offset of the gap, and To is the one after its last.
	From, To int64
	// Since is the timestamp before which the sender would not keep events, in milliseconds.
	Since int64
}

const (
	// giveUpTimeout is how long queries are made to wait at a gap while a peer fails to answer.
	giveUpTimeout = 3 * time.Second

	// initialBackoff is where the pause between two attempts starts. It doubles with each attempt that fills nothing.
	initialBackoff = 200 * time.Millisecond
	// maxBackoffAfterFailure limits that pause while a peer does not answer, and so may yet have the events.
	maxBackoffAfterFailure = time.Minute
	// maxBackoff limits that pause when all peers have answered.
	maxBackoff = time.Hour
	// noHistoryInterval is the time between two requests to a peer that keeps no history, because that peer logs each of them.
	noHistoryInterval = 10 * time.Minute

	// maxAnswer limits the bytes of an answer, so that a wrong length cannot exhaust the memory.
	maxAnswer = 16 << 20
)

var errNotYet = errors.New("that controller does not have the missing events yet")

// Peers are the other controllers.
type Peers struct {
	// Addresses returns HOST:PORT of each of them.
	Addresses func() []string
	// Dial returns an authenticated connection, as raftlog.Config.Dial does.
	Dial link.Dialer
}

// gapBefore returns the offsets between a segment and the one before it, which may be none. The time of a gap
// is not known, so it gets that at which the segment begins.
func (v *view) gapBefore(i int) span {
	seg := v.segments[i]
	return span{
		from:    endOf(v.segments[:i]).to,
		to:      seg.from,
		epoch:   seg.epoch,
		minTime: seg.minTime,
		maxTime: seg.minTime,
	}
}

// wants reports whether the store would keep the events of a gap. A full store does not want those before its
// oldest segment: it would delete them at once, and then fetch them again.
func (v *view) wants(gap span) bool {
	beforeOldest := gap.from <= 0
	return gap.from < gap.to && (!beforeOldest || v.hasRoom)
}

// gaps returns the gaps that the store wants to fill, the newest first.
func (v *view) gaps() []span {
	var wanted []span
	for i := range slices.Backward(v.segments) {
		if gap := v.gapBefore(i); v.wants(gap) {
			wanted = append(wanted, gap)
		}
	}
	return wanted
}

// mayBeFilledSoon reports whether the store wants a gap, and the peers have not been asked for it in vain.
func (h *History) mayBeFilledSoon(v *view, gap span) bool {
	if !v.wants(gap) {
		return false
	}
	givenUp := h.givenUpGaps.Load()
	if givenUp == nil {
		return true
	}
	includesGap := func(s span) bool { return s.from <= gap.from && gap.to <= s.to }
	return !slices.ContainsFunc(*givenUp, includesGap)
}

// backoff spaces out the attempts to fill the same gaps.
type backoff struct {
	// delay is the time between the last attempt and the next one.
	delay time.Duration
	// began is when the first of these attempts was made.
	began time.Time
}

func newBackoff() backoff { return backoff{delay: initialBackoff, began: time.Now()} }

// double doubles the pause, up to a limit that is lower if a peer has failed to answer.
func (b *backoff) double(peerFailed bool) {
	limit := maxBackoff
	if peerFailed {
		limit = maxBackoffAfterFailure
	}
	b.delay = min(2*b.delay, limit)
}

// fillGaps asks the peers at once for each new gap, and ever more rarely for those that remain.
func (h *History) fillGaps(ctx context.Context, others Peers) {
	f := filler{history: h, others: others, refusedAt: map[string]time.Time{}}
	retry := newBackoff()

	for ctx.Err() == nil {
		gaps := h.store.view.Load().gaps()
		var filled, failed bool
		if len(gaps) > 0 {
			filled, failed = f.askAllPeers(ctx)
		}
		if filled {
			retry = newBackoff()
			continue
		}

		retry.double(failed)
		if failed && time.Since(retry.began) < giveUpTimeout {
			sleep.For(ctx, retry.delay)
			continue
		}

		// From now on queries show these gaps instead of waiting for them. The peers are still asked again.
		h.givenUpGaps.Store(&gaps)
		h.store.change(func() {}) // The new view wakes the queries that wait at these gaps.
		if h.awaitNewGap(ctx, retry.delay) {
			retry = newBackoff()
		}
	}
}

// awaitNewGap returns true as soon as there is a gap that has not been given up, or false after the timeout.
func (h *History) awaitNewGap(ctx context.Context, timeout time.Duration) bool {
	timedOut := time.After(timeout)
	for {
		v := h.store.view.Load()
		for _, gap := range v.gaps() {
			if h.mayBeFilledSoon(v, gap) {
				return true
			}
		}

		select {
		case <-v.changed:
		case <-timedOut:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// filler fetches segments from the peers.
type filler struct {
	history *History
	others  Peers
	// refusedAt has, by address, when a peer last showed that it keeps no history, and so has no handler for RPCKind.
	refusedAt map[string]time.Time
}

// askAllPeers takes from each peer all that it has for the gaps. It reports whether the store has gained a segment,
// and whether a peer has failed that may do better soon.
func (f *filler) askAllPeers(ctx context.Context) (filled, failed bool) {
	for _, addr := range f.others.Addresses() {
		if time.Since(f.refusedAt[addr]) < noHistoryInterval {
			continue
		}

		gained, err := f.fillFrom(ctx, addr)
		filled = filled || gained
		switch {
		case errors.Is(err, peers.ErrUnknownRPC):
			f.refusedAt[addr] = time.Now()
		case err != nil:
			f.history.config.Logger.Debug("cannot fetch events from a controller", "address", addr, "err", err)
			failed = true
		}
	}
	return filled, failed
}

// fillFrom fetches segments from one peer until it has no more. It reports whether the store has kept any.
func (f *filler) fillFrom(ctx context.Context, addr string) (filled bool, err error) {
	store := &f.history.store
	for {
		seg, err := f.fetchForAnyGap(ctx, addr)
		if seg == nil {
			return filled, err
		}
		store.change(func() { store.insert(seg) })

		// If the limits have dropped the segment at once, to go on would fetch it again for ever.
		coversIt := func(s *segment) bool { return s.from <= seg.from && seg.from < s.to }
		if !slices.ContainsFunc(store.view.Load().segments, coversIt) {
			return filled, nil
		}
		filled = true
	}
}

// fetchForAnyGap returns a segment that a peer has for any of the gaps, or nil.
func (f *filler) fetchForAnyGap(ctx context.Context, addr string) (*segment, error) {
	var notYet error
	for _, gap := range f.history.store.view.Load().gaps() {
		seg, err := f.fetch(ctx, addr, gap)
		if errors.Is(err, errNotYet) {
			notYet = err // The peer may still have an older gap.
			continue
		}
		if seg != nil || err != nil {
			return seg, err
		}
	}
	return nil, notYet
}

// fetch returns the newest segment that a peer has for one gap, or nil.
func (f *filler) fetch(ctx context.Context, addr string, gap span) (*segment, error) {
	ctx, cancel := minrate.WithTimeout(ctx, peers.Timeout)
	defer cancel()

	caller := peers.Caller{Connect: peers.Dialing(f.others.Dial)}
	request := gapRequest{From: gap.from, To: gap.to, Since: cutoff(f.history.config.MaxAge)}
	var data []byte
	err := peers.Exchange(ctx, caller, addr, RPCKind, request, func(answer io.Reader) (err error) {
		data, err = readAnswer(answer)
		return err
	})
	if err != nil || len(data) == 0 {
		return nil, err
	}

	sum := f.history.store.sum
	seg := segmentOf(sum, sum.rowFrames(data))
	if seg == nil || seg.from < gap.from || seg.to > gap.to {
		return nil, errDamaged
	}
	return seg, nil
}

// readAnswer reads the answer to RPCKind, and returns the bytes of its frames.
func readAnswer(answer io.Reader) ([]byte, error) {
	var length int32
	if err := binary.Read(answer, binary.BigEndian, &length); err != nil {
		return nil, err
	}
	if length < 0 {
		return nil, errNotYet
	}
	if length > maxAnswer {
		return nil, fmt.Errorf("its answer has %d bytes", length)
	}

	data := make([]byte, length)
	if _, err := io.ReadFull(answer, data); err != nil {
		// The error is not wrapped, because a closed connection would pass for a peer that keeps no history.
		return nil, fmt.Errorf("its answer is cut short: %v", err)
	}
	return data, nil
}
