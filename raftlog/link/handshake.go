package link

import (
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
//	caller:    "YAKtraft" │ version u8 = 1 │ cluster id │ own server id │ wanted server id
//	receiver:  "YAKtraft" │ version u8 = 1 │ cluster id │ own server id │ refusal, or empty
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
	handshakeVersion = 1
	handshakeTimeout = 5 * time.Second

	reasonYourself = "this is yourself"
)

// Hello is how a server introduces itself.
type Hello struct {
	Cluster string // empty: not known yet
	From    raft.ServerID
	to      raft.ServerID // empty: the caller has a request about the quorum
	Sender  Sender        // of an accepted connection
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
func dialHandshake(c net.Conn, hi Hello) error {
	answer, reason, err := exchange(c, hi)
	switch {
	case err != nil:
		return err
	case reason != "":
		return refused{"refused: " + reason}
	case answer.Cluster != hi.Cluster:
		return refused{fmt.Sprintf("belongs to cluster %s, this node to %s", answer.Cluster, hi.Cluster)}
	case answer.From != hi.to:
		return refused{fmt.Sprintf("node %s answers there", answer.From)}
	}
	return c.SetDeadline(time.Time{})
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
	if _, err := c.Write(appendHello(nil, hi.Cluster, string(hi.From), string(hi.to))); err != nil {
		return answer, "", fmt.Errorf("handshake: %w", err)
	}
	cluster, from, reason, err := readHello(c)
	if err != nil {
		return answer, "", fmt.Errorf("handshake: %w", err)
	}
	return Hello{Cluster: cluster, From: raft.ServerID(from)}, reason, nil
}

// acceptHandshake reads a Hello from c and answers it. The error is the reason for a refusal.
func acceptHandshake(c net.Conn, self Hello, sender Sender) (peer Hello, err error) {
	if err := c.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return peer, err
	}
	cluster, from, to, err := readHello(c)
	if err != nil {
		return peer, fmt.Errorf("handshake: %w", err)
	}
	if doubt, ok := sender.Stranger.(Doubt); ok && from != "" {
		sender = doubt.Resolve()
	}
	peer = Hello{Cluster: cluster, From: raft.ServerID(from), to: raft.ServerID(to), Sender: sender}
	reason := refusal(self, peer)
	if sender.Unknown {
		self = Hello{}
	}
	if _, err := c.Write(appendHello(nil, self.Cluster, string(self.From), reason)); err != nil {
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

func appendHello(b []byte, parts ...string) []byte {
	b = append(b, handshakeMagic...)
	return AppendStrings(append(b, handshakeVersion), parts...)
}

func readHello(r io.Reader) (cluster, from, third string, err error) {
	var head [len(handshakeMagic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return "", "", "", err
	}
	if string(head[:len(handshakeMagic)]) != handshakeMagic {
		return "", "", "", fmt.Errorf("not a raft connection: it begins with %x", binary.BigEndian.Uint64(head[:]))
	}
	if v := head[len(handshakeMagic)]; v != handshakeVersion {
		return "", "", "", fmt.Errorf("handshake of version %d; this program speaks version %d", v, handshakeVersion)
	}
	err = ReadStrings(r, &cluster, &from, &third)
	return cluster, from, third, err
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
