package link

// Each connection between controllers opens with a handshake: one message in each direction. A string is a
// length byte and its bytes.
//
//	caller:    "YAKtraft" │ version u8 │ cluster id │ own server id │ wanted server id
//	receiver:  "YAKtraft" │ version u8 │ cluster id │ own server id │ refusal, or empty
//	version 2 adds, on both sides:     │ own address │ own process id
//
// Tools and the requests of package quorum speak version 1, and the receiver answers them in it. The guard admits no such
// caller to raft.
//
// A caller that wants a certain server speaks raft afterwards. A caller that names no server sends
// one request about the quorum instead; it may leave out the cluster id. A receiver with an empty
// directory has no cluster id yet.
//
// A server id is "<node id>:<directory id>". Both sides check it, and a mismatch ends the
// connection. raft alone knows a peer only by its address. A node with an erased disk could then
// vote under its old name, and acknowledged data could be lost.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// handshakeMagic begins both messages of a handshake.
	handshakeMagic = "YAKtraft"
	// version1 has only the ids.
	version1 = 1
	// version2 adds the address and the process id of each side.
	version2 = 2
	// maxStringBytes is the longest string that a length byte can describe.
	maxStringBytes = 255

	// handshakeTimeout is how long each side waits for the whole handshake.
	handshakeTimeout = 5 * time.Second

	// reasonYourself refuses a caller that has the receiver's own server id. The caller recognizes this text.
	reasonYourself = "this is yourself"
)

// Hello is how a server introduces itself.
type Hello struct {
	// Cluster is the cluster id. It is empty if that is not known yet.
	Cluster string
	// From is the server's own id. It is empty for a tool.
	From raft.ServerID
	// to is the server with which a caller wants to speak raft. It is empty for a request about the quorum.
	to raft.ServerID
	// Sender says what the caller of an accepted connection may do. The receiver decides that; it is not sent.
	Sender Sender

	// A copy of a directory has the ids of its original. Only version 2 has the fields that tell them apart.

	// Address is the host:port that the server advertises.
	Address string
	// Process is a random id that is new at each start. A Hello without one belongs to version 1.
	Process string
}

// isVersion2 reports whether a Hello is sent, or was received, in version 2 of the handshake.
func (h Hello) isVersion2() bool { return h.Process != "" }

// wantsRaft reports whether a caller wants to speak raft, and not to send a request about the quorum.
func (h Hello) wantsRaft() bool { return h.to != "" }

// expectsAnother reports whether the caller is a controller that wants to speak raft with another
// server than self.
func (h Hello) expectsAnother(self Hello) bool {
	isController := h.Sender.Stranger == nil && !h.Sender.Unknown
	return isController && h.wantsRaft() && h.to != self.From
}

// ErrItself is the error of Greet if the node has reached itself.
var ErrItself = errors.New("that is this node itself")

// refusedError is a failure of the handshake that a retry cannot fix.
type refusedError struct{ reason string }

func (e refusedError) Error() string { return e.reason }

// Is makes a refusal an os.ErrInvalid.
func (refusedError) Is(target error) bool { return target == os.ErrInvalid }

// dialHandshake introduces this node over c, to speak raft with the server self.to. It returns that server's Hello.
func dialHandshake(c net.Conn, self Hello) (Hello, error) {
	callee, refusal, err := exchangeHellos(c, self)
	switch {
	case err != nil:
		return Hello{}, err
	case refusal != "":
		return Hello{}, refusedError{"refused: " + refusal}
	case callee.Cluster != self.Cluster:
		return Hello{}, refusedError{fmt.Sprintf("it belongs to cluster %s, "+
			"but this node belongs to cluster %s", callee.Cluster, self.Cluster)}
	case callee.From != self.to:
		return Hello{}, refusedError{fmt.Sprintf("node %s answers there", callee.From)}
	}
	return callee, clearDeadline(c)
}

// Greet introduces a node over c, to send a request about the quorum. It returns the Hello of the
// server that answers. Its cluster id is empty if its directory is empty. Refusals are
// os.ErrInvalid.
func Greet(c net.Conn, hi Hello) (Hello, error) {
	hi.to = ""
	callee, refusal, err := exchangeHellos(c, hi)
	switch {
	case err != nil:
		return Hello{}, err
	case refusal == reasonYourself: // A list of peers may contain this node.
		return Hello{}, ErrItself
	case strings.HasPrefix(refusal, ErrUndecided.Error()): // A retry may succeed, so this is no os.ErrInvalid.
		return Hello{}, errors.New(refusal)
	case refusal != "":
		return Hello{}, refusedError{refusal}
	}

	bothHaveCluster := callee.Cluster != "" && hi.Cluster != ""
	if bothHaveCluster && callee.Cluster != hi.Cluster {
		return Hello{}, refusedError{fmt.Sprintf("it belongs to cluster %q, "+
			"but this node belongs to cluster %s", callee.Cluster, hi.Cluster)}
	}
	return callee, clearDeadline(c)
}

// exchangeHellos sends the caller's message, and reads the receiver's. The refusal is empty if the receiver accepts.
// It leaves a deadline on the connection.
func exchangeHellos(c net.Conn, self Hello) (callee Hello, refusal string, err error) {
	if err := c.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return Hello{}, "", err
	}

	message := appendHello(nil, self, string(self.to))
	if _, err := c.Write(message); err != nil {
		return Hello{}, "", fmt.Errorf("handshake: %w", err)
	}

	callee, refusal, err = readHello(c)
	if err != nil {
		return Hello{}, "", fmt.Errorf("handshake: %w", err)
	}
	return callee, refusal, nil
}

// clearDeadline ends the timeout of the handshake, so that a connection can stay open.
func clearDeadline(c net.Conn) error { return c.SetDeadline(time.Time{}) }

// acceptHandshake reads a Hello from c and answers it. The error is the reason for a refusal. The caller's Hello is
// returned with an error too, if it could be read.
func acceptHandshake(ctx context.Context, c net.Conn, self Hello, sender Sender, guard Guard) (Hello, error) {
	if err := c.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return Hello{}, err
	}
	caller, wanted, err := readHello(c)
	if err != nil {
		return Hello{}, fmt.Errorf("handshake: %w", err)
	}

	claimsToBeServer := caller.From != ""
	if doubt, ok := sender.Stranger.(*Doubt); ok && claimsToBeServer {
		sender = doubt.Resolve()
	}
	caller.to = raft.ServerID(wanted)
	caller.Sender = sender

	refusal := reasonToRefuse(self, caller)
	if refusal == "" && caller.wantsRaft() && guard != nil {
		if err := guard.CheckCaller(ctx, caller); err != nil {
			refusal = err.Error()
		}
	}

	message := appendHello(nil, helloFor(caller, self), refusal)
	if _, err := c.Write(message); err != nil {
		return caller, fmt.Errorf("handshake: %w", err)
	}
	if refusal != "" {
		return caller, errors.New(refusal)
	}
	return caller, clearDeadline(c)
}

// helloFor returns as much of this node's Hello as a caller may see and can read.
func helloFor(caller, self Hello) Hello {
	if caller.Sender.Unknown {
		return Hello{} // An unauthenticated client must not learn the ids of the cluster and of this node.
	}
	if !caller.isVersion2() {
		self.Process = "" // The answer is in version 1 too.
	}
	return self
}

// reasonToRefuse returns why a caller is refused for its permissions or its ids. It is empty if the caller is not.
func reasonToRefuse(self, caller Hello) string {
	// Any authenticated client may send a request about the quorum, whose own permission is checked later.
	// Only a controller may speak raft.
	isStranger := caller.Sender.Stranger != nil
	if caller.Sender.Unknown || (caller.wantsRaft() && isStranger) {
		return caller.Sender.Stranger.Error()
	}

	hasCluster := self.Cluster != ""
	if !hasCluster && caller.wantsRaft() {
		return "the directory here is empty"
	}
	// Only a request about the quorum may leave out the cluster id.
	mustMatchCluster := caller.wantsRaft() || caller.Cluster != ""
	if hasCluster && mustMatchCluster && caller.Cluster != self.Cluster {
		return fmt.Sprintf("this node belongs to cluster %s, not %s", self.Cluster, caller.Cluster)
	}

	// A node with an erased disk has a new directory id, and must not answer for the old one.
	if caller.wantsRaft() && caller.to != self.From {
		return fmt.Sprintf("this is node %s, not %s", self.From, caller.to)
	}
	if caller.From == self.From {
		return reasonYourself
	}
	return ""
}

// appendHello appends one message of the handshake. The caller's third string is the wanted server, and the
// receiver's is the refusal.
func appendHello(b []byte, h Hello, wantedOrRefusal string) []byte {
	b = append(b, handshakeMagic...)
	if h.isVersion2() {
		b = append(b, version2)
		return AppendStrings(b, h.Cluster, string(h.From), wantedOrRefusal, h.Address, h.Process)
	}
	b = append(b, version1)
	return AppendStrings(b, h.Cluster, string(h.From), wantedOrRefusal)
}

// ErrOtherProtocol is wrapped by the error of a handshake with something else than a controller, such as an HTTP proxy.
var ErrOtherProtocol = errors.New("not a raft connection")

// readHello reads what appendHello has written, in either version.
func readHello(r io.Reader) (h Hello, wantedOrRefusal string, err error) {
	var head [len(handshakeMagic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return h, "", err
	}
	magic := head[:len(handshakeMagic)]
	version := head[len(handshakeMagic)]
	if string(magic) != handshakeMagic {
		return h, "", fmt.Errorf("%w: it begins with %q", ErrOtherProtocol, magic)
	}

	from := (*string)(&h.From)
	switch version {
	case version1:
		err = ReadStrings(r, &h.Cluster, from, &wantedOrRefusal)
	case version2:
		err = ReadStrings(r, &h.Cluster, from, &wantedOrRefusal, &h.Address, &h.Process)
		if err == nil && h.Process == "" { // Such a Hello would count as one of version 1.
			err = errors.New("the handshake between controllers is invalid: the process id is missing, which version 2 requires")
		}
	default:
		err = fmt.Errorf("handshake of version %d; this program speaks version %d, "+
			"so run the same YAKt release on all controllers", version, version2)
	}
	return h, wantedOrRefusal, err
}

// AppendStrings appends strings in the form of the handshake. It cuts each at 255 bytes.
func AppendStrings(b []byte, parts ...string) []byte {
	for _, part := range parts {
		if len(part) > maxStringBytes {
			part = part[:maxStringBytes]
		}
		b = append(b, byte(len(part)))
		b = append(b, part...)
	}
	return b
}

// ReadStrings reads strings in the form of the handshake.
func ReadStrings(r io.Reader, parts ...*string) error {
	for _, part := range parts {
		var length [1]byte
		if _, err := io.ReadFull(r, length[:]); err != nil {
			return err
		}

		text := make([]byte, length[0])
		if _, err := io.ReadFull(r, text); err != nil {
			return err
		}
		*part = string(text)
	}
	return nil
}
