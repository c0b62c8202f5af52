package rescue

// This file has both ends of the RPC peers.KindRescue. The request is the position of the best copy that the caller has:
// its end offset int64 and its epoch int32.
// The response is a line of JSON, and then a checkpoint if the node has a newer copy.

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"yakt/cmd/internal/connect/peers"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
	"yakt/records/text/escape"
	"yakt/wire/minrate"
)

// bufferBytes is the size of the buffer for a response, which limits its first line.
const bufferBytes = 64 << 10

// offer is the first line of a response. It has a refusal, or describes a copy. HasLeader marks ErrHasLeader.
type offer struct {
	Refusal   string `json:"refusal,omitempty"`
	HasLeader bool   `json:"hasLeader,omitempty"`
	Cluster   string `json:"cluster"`
	Source    string `json:"source"`
	EndOffset int64  `json:"endOffset"`
	Epoch     int32  `json:"epoch"`
}

// isNewer compares the ends of two logs as an election does.
func isNewer(end, other records.SnapshotID) bool {
	return end.Epoch > other.Epoch || (end.Epoch == other.Epoch && end.EndOffset > other.EndOffset)
}

// Answerer returns the serving end. own returns the node's metadata, or why it offers none.
func Answerer(own func() (Metadata, error)) raftlog.Answerer {
	// One call runs at a time, because own may read a whole log into memory.
	busy := make(chan struct{}, 1)

	// A failed write needs no handling: the caller notices a response that is cut short.
	return func(ctx context.Context, conn net.Conn, from raftlog.Sender) {
		var known records.SnapshotID
		if binary.Read(conn, binary.BigEndian, &known) != nil {
			return
		}
		send := func(line offer) { _ = json.NewEncoder(peers.ResponseWriter(conn)).Encode(line) }

		// The metadata has password hashes, and this node's ACLs may allow what was revoked while it was away.
		if !from.Trusted {
			send(offer{Refusal: "this requires a super user or the credentials of a controller"})
			return
		}
		select {
		case busy <- struct{}{}:
			defer func() { <-busy }()
		case <-ctx.Done():
			return
		}

		metadata, err := own()
		if err != nil {
			send(offer{Refusal: err.Error(), HasLeader: errors.Is(err, ErrHasLeader)})
			return
		}
		end := endOf(metadata.Image)
		send(offer{Cluster: metadata.Cluster, Source: metadata.Source, EndOffset: end.EndOffset, Epoch: end.Epoch})
		if isNewer(end, known) {
			_ = metadata.Image.WriteCheckpoint(peers.ResponseWriter(conn), metadata.Image.Timestamp())
		}
	}
}

// ErrHasLeader is the refusal of a node in a working quorum. The copy of any other node is then out of date.
var ErrHasLeader = errors.New("the quorum has an active controller, so the backup must come from there; " +
	"make sure that this command can reach it")

// ErrNoAnswer means that no node has begun a response. They may be down, or Apache's.
var ErrNoAnswer = errors.New("no controller has answered")

// errTwoClusters means that the positions of two nodes cannot be compared.
var errTwoClusters = errors.New("the servers belong to different clusters; specify only one with --server")

// FromNodes returns the newest metadata that the nodes at some addresses have. Each may fall behind the minimum rate
// by timeout. skipped says why some have given none. If all fail, that is the error.
func FromNodes(
	ctx context.Context, from peers.Caller, addrs []string, timeout time.Duration,
) (best Metadata, skipped []error, err error) {
	best.Image = new(image.Image)
	answered := false
	read := func(response io.Reader) error {
		buffered := bufio.NewReaderSize(response, bufferBytes)
		if _, err := buffered.Peek(1); err != nil {
			return err
		}
		answered = true
		return best.readIfNewer(buffered)
	}

	for _, addr := range addrs {
		callCtx, cancel := minrate.WithTimeout(ctx, timeout)
		err := peers.Exchange(callCtx, from, addr, peers.KindRescue, endOf(best.Image), read)
		cancel()

		switch {
		case ctx.Err() != nil && answered:
			return Metadata{}, nil, ctx.Err()
		case errors.Is(err, errTwoClusters), errors.Is(err, ErrHasLeader):
			return Metadata{}, nil, fmt.Errorf("%s: %w", addr, err)
		case err != nil:
			skipped = append(skipped, fmt.Errorf("%s: %w", addr, err))
		}
	}

	if !answered {
		return Metadata{}, nil, ErrNoAnswer
	}
	if best.Cluster == "" {
		return Metadata{}, nil, errors.Join(errors.New("no controller has sent its local copy of the metadata "+
			"either"), errors.Join(skipped...))
	}
	return best, skipped, nil
}

// readIfNewer replaces the metadata by that of a response, if that is newer and complete.
func (m *Metadata) readIfNewer(response *bufio.Reader) error {
	line, err := response.ReadSlice('\n')
	if err != nil {
		return err
	}
	var offered offer
	if err := json.Unmarshal(line, &offered); err != nil {
		return err
	}

	end := records.SnapshotID{EndOffset: offered.EndOffset, Epoch: offered.Epoch}
	switch {
	case offered.HasLeader:
		return ErrHasLeader
	case offered.Refusal != "":
		return errors.New(escape.Text(offered.Refusal))
	case m.Cluster != "" && offered.Cluster != m.Cluster:
		return errTwoClusters
	case !isNewer(end, endOf(m.Image)):
		return nil
	}

	img, err := image.ReadCheckpoint(end, response)
	if err != nil {
		// The cause is not wrapped, because package peers takes an early end for a node that lacks the RPC.
		return fmt.Errorf("its metadata is incomplete: %v", err)
	}
	*m = Metadata{Cluster: offered.Cluster, Image: img, Source: offered.Source}
	return nil
}
