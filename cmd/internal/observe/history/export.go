package history

// This file sends events to another controller that has a gap in its history. fill.go describes the exchange.

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"

	"yakt/cmd/internal/connect/peers"
	"yakt/raftlog"
)

// askAgain takes the place of an answer's length if this node cannot answer now.
const askAgain = -1

// Answer is the raftlog.Answerer of RPCKind. Only controllers get events, because these are not filtered by ACLs.
func (h *History) Answer(ctx context.Context, c net.Conn, from raftlog.Sender) {
	var request gapRequest
	if err := binary.Read(c, binary.BigEndian, &request); err != nil {
		return
	}

	// A stranger is a caller that is not a controller. An unknown one has not even authenticated.
	var data []byte
	var err error
	switch {
	case from.Stranger != nil:
		err = from.Stranger
	case !from.Unknown:
		data, err = h.export(ctx, request.From, request.To, request.Since)
	}

	length := int32(len(data))
	if err != nil {
		length = askAgain
	}
	answer := binary.BigEndian.AppendUint32(nil, uint32(length))
	answer = append(answer, data...)
	peers.ResponseWriter(c).Write(answer) // The peer notices if this fails.
}

// export returns the encoded frames that the newest suitable segment has between two offsets, or nothing if no
// segment has any. It leaves out segments whose events are all older than the timestamp since.
func (h *History) export(ctx context.Context, from, to, since int64) ([]byte, error) {
	// A history that is behind, or still loading, must not claim that it has nothing. The peer would give the gap up.
	// Such a history ends at offset 0 while it loads, hence the lower limit of 1.
	v, err := h.await(ctx, func(v *view) bool { return v.end().to >= max(to, 1) })
	if v == nil {
		return nil, errors.Join(err, errNotYet)
	}

	for _, seg := range slices.Backward(v.segments) {
		overlaps := max(from, seg.from) < min(to, seg.to)
		if !overlaps || seg.maxTime < since {
			continue
		}

		frames, err := h.store.framesOf(seg)
		if isDamage(err) {
			h.store.repair(seg)
		}
		if err != nil {
			return nil, err
		}
		return encodeAnswer(h.store.sum, clip(frames, from, to)), nil
	}
	return nil, nil
}

// encodeAnswer encodes the newest frames as they are stored. It stops at half of maxAnswer, which leaves room for the
// frame that crosses that limit. The peer asks again for the rest.
func encodeAnswer(sum checksum, frames []frame) []byte {
	first, size := len(frames), 0
	for first > 0 && size < maxAnswer/2 {
		first--
		size += frameHeader + len(frames[first].payload)
	}
	return sum.appendFrames(nil, frames[first:])
}
