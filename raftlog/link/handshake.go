package link

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Each connection between controllers opens with one message in each direction. A string is a
// length byte and its bytes.
//
//	caller:    "YAKtraft" │ version u8 │ cluster id │ own server id │ wanted server id
//	receiver:  "YAKtraft" │ version u8 │ cluster id │ own server id │ refusal, or empty
//	  2 adds:                          │ own address │ own process
//
// Tools and older releases speak version 1, and the receiver answers them in it. An older release
// hangs up on version 2.
//
// A caller that wants a certain server speaks raft afterwards. A caller that names no server sends
// one request about the quorum instead; it may leave out the cluster id. A receiver with an empty
// directory has no cluster id yet.
//
// A server id is "<node id>:<directory id>". Both sides check it, and a mismatch ends the
// connection. raft alone knows a peer only by its address. A node with an erased disk could then
// vote under its old name, and acknowledged data could be lost.
const (
	handshakeMagic   = "YAKtraft"
	firstVersion     = 1
	handshakeVersion = 2
	handshakeTimeout = 5 * time.Second

	reasonYourself = "this is yourself"
)

// Hello is how a server introduces itself.
type Hello struct {
	Cluster string // empty: not known yet
	From    raft.ServerID
	to      raft.ServerID // empty: the caller has a request about the quorum
	Sender  Sender        // of an accepted connection

	// A copy of a directory has the ids of its original. Only version 2 has what tells them apart.
	Address string // host:port, as the server advertises it
	Process string // random, and new at each start; empty: version 1
}

// expectsAnother reports whether the caller is a controller that wants to speak raft with another
// server than self.
func (h Hello) expectsAnother(self Hello) bool {
	return h.to != "" && h.to != self.From && h.Sender.Stranger == nil && !h.Sender.Unknown
}

// ErrItself is the error of Greet if the node has reached itself.
var ErrItself = errors.New("that is this node itself")

// refused is an error that a retry cannot fix.
type refused struct{ reason string }

func (r refused) Error() string { return r.reason }

// Is makes a refusal an os.ErrInvalid.
func (refused) Is(target error) bool { return target == os.ErrInvalid }

// dialHandshake introduces this node over c, to speak raft with the server hi.to.
func dialHandshake(c net.Conn, hi Hello) (Hello, error) {
	answer, reason, err := exchange(c, hi)
	switch {
	case err != nil:
		return Hello{}, err
	case reason != "":
		return Hello{}, refused{"refused: " + reason}
	case answer.Cluster != hi.Cluster:
		return Hello{}, refused{fmt.Sprintf("belongs to cluster %s, this node to %s", answer.Cluster, hi.Cluster)}
	case answer.From != hi.to:
		return Hello{}, refused{fmt.Sprintf("node %s answers there", answer.From)}
	}
	return answer, c.SetDeadline(time.Time{})
}

// Greet introduces a node over c, to send a request about the quorum. It returns the Hello of the
// server that answers. Its cluster id is empty if its directory is empty. Refusals are
// os.ErrInvalid.
func Greet(c net.Conn, hi Hello) (Hello, error) {
	hi.to = ""
	answer, reason, err := exchange(c, hi)
	switch {
	case err != nil:
		return Hello{}, err
	case reason == reasonYourself: // a list of peers may contain this node
		return Hello{}, ErrItself
	case strings.HasPrefix(reason, ErrUndecided.Error()):
		return Hello{}, errors.New(reason)
	case reason != "":
		return Hello{}, refused{reason}
	case answer.Cluster != "" && hi.Cluster != "" && answer.Cluster != hi.Cluster:
		return Hello{}, refused{fmt.Sprintf("it belongs to cluster %q, this node to %s", answer.Cluster, hi.Cluster)}
	}
	return answer, c.SetDeadline(time.Time{})
}

func exchange(c net.Conn, hi Hello) (answer Hello, reason string, err error) {
	if err := c.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return answer, "", err
	}
	if _, err := c.Write(appendHello(nil, hi, string(hi.to))); err != nil {
		return answer, "", fmt.Errorf("handshake: %w", err)
	}
	if answer, reason, err = readHello(c); err != nil {
		return answer, "", fmt.Errorf("handshake: %w", err)
	}
	return answer, reason, nil
}

// acceptHandshake reads a Hello from c and answers it. The error is the reason for a refusal.
func acceptHandshake(ctx context.Context, c net.Conn, self Hello, sender Sender, guard Guard) (Hello, error) {
	if err := c.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return Hello{}, err
	}
	peer, to, err := readHello(c)
	if err != nil {
		return Hello{}, fmt.Errorf("handshake: %w", err)
	}
	if doubt, ok := sender.Stranger.(Doubt); ok && peer.From != "" {
		sender = doubt.Resolve()
	}
	peer.to, peer.Sender = raft.ServerID(to), sender
	reason := refusal(self, peer)
	if reason == "" && to != "" && guard != nil {
		if err := guard.CheckCaller(ctx, peer); err != nil {
			reason = err.Error()
		}
	}
	if sender.Unknown {
		self = Hello{}
	}
	if peer.Process == "" {
		self.Process = ""
	}
	if _, err := c.Write(appendHello(nil, self, reason)); err != nil {
		return peer, fmt.Errorf("handshake: %w", err)
	}
	if reason != "" {
		return peer, errors.New(reason)
	}
	return peer, c.SetDeadline(time.Time{})
}

// refusal returns the reason why a caller is refused, or nothing.
func refusal(self, peer Hello) string {
	speaksRaft := peer.to != ""
	switch {
	case peer.Sender.Unknown, speaksRaft && peer.Sender.Stranger != nil:
		return peer.Sender.Stranger.Error()
	case self.Cluster == "" && speaksRaft:
		return "the directory here is empty"
	case self.Cluster != "" && peer.Cluster != self.Cluster && (speaksRaft || peer.Cluster != ""):
		return fmt.Sprintf("this node belongs to cluster %s, not %s", self.Cluster, peer.Cluster)
	case speaksRaft && peer.to != self.From:
		return fmt.Sprintf("this is node %s, not %s", self.From, peer.to)
	case peer.From == self.From:
		return reasonYourself
	}
	return ""
}

// appendHello appends one side of the handshake. third is the wanted server, or the refusal.
func appendHello(b []byte, h Hello, third string) []byte {
	b = append(b, handshakeMagic...)
	if h.Process == "" {
		return AppendStrings(append(b, firstVersion), h.Cluster, string(h.From), third)
	}
	return AppendStrings(append(b, handshakeVersion), h.Cluster, string(h.From), third, h.Address, h.Process)
}

func readHello(r io.Reader) (h Hello, third string, err error) {
	var head [len(handshakeMagic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return h, "", err
	}
	if string(head[:len(handshakeMagic)]) != handshakeMagic {
		return h, "", fmt.Errorf("not a raft connection: it begins with %x", binary.BigEndian.Uint64(head[:]))
	}
	parts := []*string{&h.Cluster, (*string)(&h.From), &third, &h.Address, &h.Process}
	switch v := head[len(handshakeMagic)]; v {
	case firstVersion:
		err = ReadStrings(r, parts[:3]...)
	case handshakeVersion:
		if err = ReadStrings(r, parts...); err == nil && h.Process == "" {
			err = errors.New("it names no process")
		}
	default:
		err = fmt.Errorf("handshake of version %d; this program speaks version %d", v, handshakeVersion)
	}
	return h, third, err
}

// AppendStrings appends strings in the form of the handshake. It cuts each at 255 bytes.
func AppendStrings(b []byte, parts ...string) []byte {
	for _, p := range parts {
		p = p[:min(len(p), 255)]
		b = append(append(b, byte(len(p))), p...)
	}
	return b
}

// ReadStrings reads strings in the form of the handshake.
func ReadStrings(r io.Reader, parts ...*string) error {
	for _, s := range parts {
		var n [1]byte
		if _, err := io.ReadFull(r, n[:]); err != nil {
			return err
		}
		text := make([]byte, n[0])
		if _, err := io.ReadFull(r, text); err != nil {
			return err
		}
		*s = string(text)
	}
	return nil
}
