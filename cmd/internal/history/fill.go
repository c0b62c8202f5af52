package history

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"yakt/cmd/internal/peers"
	"yakt/raftlog"
	"yakt/raftlog/link"
)

// A node asks its peers for the events in a gap, one segment at a time and the newest first:
//
//	question   from int64 │ to int64 │ the oldest timestamp of interest int64
//	answer     length int32; -1: ask again soon │ frames in full │ the same frames as stored
//
// Earlier releases send the frames in full alone, and ignore what follows them.
//
// Question is the kind of this question on a connection between controllers.
const Question byte = 129

const (
	// giveUpTimeout is how long queries wait at a gap while a peer may still answer.
	giveUpTimeout = 3 * time.Second
	// The pause between attempts doubles up to one of these: the first while a peer does not answer.
	maxBackoffAfterFailure = time.Minute
	maxBackoff             = time.Hour
	initialBackoff         = 200 * time.Millisecond
	// oldReleaseInterval is the time between questions to a release without a history, which logs each.
	oldReleaseInterval = 10 * time.Minute

	maxAnswer = 16 << 20
)

// Peers are the other controllers.
type Peers struct {
	Addresses func() []string
	// Dial returns an authenticated connection, as raftlog.Config.Dial does.
	Dial link.Dialer
}

// gapBefore returns the offsets between a segment and the one before it, with the segment's first
// time.
func (v *view) gapBefore(i int) span {
	seg := v.segments[i]
	return span{endOf(v.segments[:i]).to, seg.from, seg.epoch, seg.minTime, seg.minTime, false}
}

// wants reports whether the store would keep the events of a gap.
func (v *view) wants(gap span) bool { return gap.from < gap.to && (gap.from > 0 || v.hasRoom) }

// gaps returns the gaps that the store wants to fill, the newest first.
func (v *view) gaps() (all []span) {
	for i := range slices.Backward(v.segments) {
		if gap := v.gapBefore(i); v.wants(gap) {
			all = append(all, gap)
		}
	}
	return all
}

// mayBeFilledSoon reports whether a gap may be filled soon.
func (h *History) mayBeFilledSoon(v *view, gap span) bool {
	settled := h.givenUpGaps.Load()
	includes := func(s span) bool { return s.from <= gap.from && gap.to <= s.to }
	return v.wants(gap) && (settled == nil || !slices.ContainsFunc(*settled, includes))
}

// fillGaps asks the peers at once for each new gap, and ever more rarely for those that remain.
func (h *History) fillGaps(ctx context.Context, others Peers) {
	older := map[string]time.Time{} // by address: when it closed the connection
	for pause, began := initialBackoff, time.Now(); ctx.Err() == nil; {
		gaps := h.store.view.Load().gaps()
		filled, failed := h.askAllPeers(ctx, others, gaps, older)
		if filled {
			pause, began = initialBackoff, time.Now()
			continue
		}
		longest := maxBackoff
		if failed {
			longest = maxBackoffAfterFailure
		}
		if pause = min(2*pause, longest); failed && time.Since(began) < giveUpTimeout {
			peers.Pause(ctx, pause)
			continue
		}
		h.givenUpGaps.Store(&gaps)
		h.store.change(func() {}) // wakes the queries that wait
		if h.awaitGap(ctx, pause) {
			pause, began = initialBackoff, time.Now()
		}
	}
}

// awaitGap returns true when there is a new gap, or false after a pause.
func (h *History) awaitGap(ctx context.Context, pause time.Duration) bool {
	for timeout := time.After(pause); ; {
		v := h.store.view.Load()
		if slices.ContainsFunc(v.gaps(), func(gap span) bool { return h.mayBeFilledSoon(v, gap) }) {
			return true
		}
		select {
		case <-v.changed:
		case <-timeout:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// askAllPeers asks each peer for each gap, until it has no more for that one.
func (h *History) askAllPeers(ctx context.Context, others Peers, gaps []span, older map[string]time.Time) (
	filled, failed bool,
) {
	if len(gaps) == 0 {
		return false, false
	}
	for _, addr := range others.Addresses() {
		for ok := time.Since(older[addr]) >= oldReleaseInterval; ok; {
			seg, err := h.fetch(ctx, others, addr)
			if ok = seg != nil; ok {
				h.store.change(func() { h.store.insert(seg) })
				kept := func(s *segment) bool { return s.from <= seg.from && seg.from < s.to }
				ok = slices.ContainsFunc(h.store.view.Load().segments, kept)
				filled = filled || ok
			}
			if errors.Is(err, peers.ErrUnknownQuestion) {
				older[addr] = time.Now()
			} else if err != nil {
				h.config.Logger.Debug("cannot fetch events from a controller", "address", addr, "err", err)
				failed = true
			}
		}
	}
	return filled, failed
}

// fetch returns a segment that a peer has for any gap, or nil.
func (h *History) fetch(ctx context.Context, others Peers, addr string) (*segment, error) {
	var later error
	for _, gap := range h.store.view.Load().gaps() {
		seg, err := h.ask(ctx, others, addr, gap)
		if errors.Is(err, errNotYet) {
			later = err
		} else if seg != nil || err != nil {
			return seg, err
		}
	}
	return nil, later
}

var errNotYet = errors.New("its history has not reached the gap")

func (h *History) ask(ctx context.Context, others Peers, addr string, gap span) (*segment, error) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	var data []byte
	from := peers.Caller{Connect: peers.Dialing(others.Dial)}
	question := [3]int64{gap.from, gap.to, cutoff(h.config.MaxAge)}
	err := peers.Exchange(ctx, from, addr, Question, question, func(answer io.Reader) error {
		var length int32
		switch err := binary.Read(answer, binary.BigEndian, &length); {
		case err != nil:
			return err
		case length < 0:
			return errNotYet
		case length > maxAnswer:
			return fmt.Errorf("its answer has %d bytes", length)
		}
		data = make([]byte, length)
		if _, err := io.ReadFull(answer, data); err != nil {
			return fmt.Errorf("its answer is cut short: %v", err) // so it knows the question
		}
		return nil
	})
	if err != nil || len(data) == 0 {
		return nil, err
	}
	frames := h.store.sum.rowFrames(data)
	if stored := h.store.sum.rowFrames(data[sizeOf(frames):]); stored != nil {
		frames = stored
	}
	seg := segmentOf(h.store.sum, frames)
	if seg == nil || seg.from < gap.from || seg.to > gap.to {
		return nil, errDamaged
	}
	return seg, nil
}

// Answer is the raftlog.Answerer of Question. Only controllers get an answer.
func (h *History) Answer(ctx context.Context, c net.Conn, from raftlog.Sender) {
	var question [3]int64
	if binary.Read(c, binary.BigEndian, &question) != nil {
		return
	}
	data, err := []byte(nil), from.Stranger
	if err == nil && !from.Unknown {
		data, err = h.export(ctx, question[0], question[1], question[2])
	}
	length := int32(len(data))
	if err != nil {
		length = -1
	}
	c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(length)), data...)) // the peer notices a failure
}

// export returns the frames of the newest segment that has a part of a range.
func (h *History) export(ctx context.Context, from, to, since int64) (data []byte, err error) {
	v, err := h.await(ctx, func(v *view) bool { return v.end().to >= max(to, 1) })
	if v == nil {
		return nil, errors.Join(err, errNotYet)
	}
	for _, seg := range slices.Backward(v.segments) {
		if max(from, seg.from) >= min(to, seg.to) || seg.maxTime < since {
			continue
		}
		frames, err := h.store.framesOf(seg)
		if isDamage(err) {
			h.store.repair(seg)
		}
		frames = clip(frames, from, to)
		var full []frame
		for size := 0; len(full) < len(frames) && size < maxAnswer/4; { // the peer asks again for the rest
			f := frames[len(frames)-1-len(full)].inFull()
			full, size = append(full, f), size+len(f.payload)
		}
		slices.Reverse(full)
		for _, f := range slices.Concat(full, frames[len(frames)-len(full):]) {
			data = h.store.sum.appendFrame(data, f)
		}
		return data, err
	}
	return nil, nil
}
