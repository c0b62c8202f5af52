package security

// Controllers may have a certificate each, or a PLAIN user each, and Apache's files do not list those. But they list
// the controllers' addresses. So an authorized caller counts as a controller if the same credential answers at one of those
// addresses. An address that the caller names itself would prove nothing, since any super user can open a port.
//
// Every connection that this node opens to a controller shows who answers there. If an unknown caller claims to be a
// controller, the node probes the addresses again. Nothing is stored, so a renewed certificate needs no step by the
// operator. docs/design/raft-quorum.md#who-counts-as-a-controller has the reasons.

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"yakt/cmd/internal/connect/peers"
	"yakt/raftlog"
	"yakt/records"
)

const (
	// probeTimeout limits one probe of an address. It is well below the time for which the caller that has caused the
	// probe waits for its handshake.
	probeTimeout = 2 * time.Second
	// probeDelay comes before each probe. It limits their rate at one address, so that callers cannot use this node to
	// flood another one.
	probeDelay = 20 * time.Millisecond
)

// Quorum is what a Node needs of a *raftlog.Log to know the other controllers.
type Quorum interface {
	Controllers() []raftlog.Peer
	SeekLeader()
	HasLeader() bool
	Member() bool
	Replayed() bool
}

// SetQuorum reports that the node's log is open, so that its members count from now on.
func (n *Node) SetQuorum(q Quorum) { n.quorum.Store(&q) }

// openQuorum returns the quorum, or nil until the log is open.
func (n *Node) openQuorum() Quorum {
	if q := n.quorum.Load(); q != nil {
		return *q
	}
	return nil
}

// credential is what a controller proves itself with: either a PLAIN user or a certificate.
type credential struct {
	principal string
	// certificate is nil for a PLAIN user.
	certificate *x509.Certificate
}

func (c credential) isCertificate() bool { return c.certificate != nil }

// equals reports whether two credentials have the same owner. The subject of a certificate is not enough for that, because
// brokers often have the same one.
func (c credential) equals(other credential) bool {
	if !c.isCertificate() || !other.isCertificate() {
		return c == other
	}
	sameSubject := bytes.Equal(c.certificate.RawSubject, other.certificate.RawSubject)
	return sameSubject && bytes.Equal(c.certificate.RawSubjectPublicKeyInfo, other.certificate.RawSubjectPublicKeyInfo)
}

// voterCredentials remembers who has answered at the addresses that this node has dialed. Any goroutine may use it.
type voterCredentials struct {
	// addresses returns the addresses at which controllers may answer now.
	addresses func() []string

	mu sync.Mutex
	// byAddress has the credential that has last answered at each address. mu guards it.
	byAddress map[string]credential
}

// record records which credential has just answered at an address.
func (v *voterCredentials) record(addr string, c credential) {
	v.mu.Lock()
	defer v.mu.Unlock()

	v.byAddress[addr] = c
}

// knows reports whether a credential is the last one that has answered at an address that is still a controller's.
func (v *voterCredentials) knows(c credential) bool {
	addresses := v.addresses()

	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.ContainsFunc(addresses, func(addr string) bool { return c.equals(v.byAddress[addr]) })
}

// AddAddresses supplies addresses of controllers that the settings lack. They count until the node has replayed its
// log. Call it before a port is served.
func (n *Node) AddAddresses(more func() []string) { n.moreAddresses = more }

// controllerAddresses returns the addresses at which other controllers may answer: those in the settings, those of the
// members, and those of the controllers that have yet to join after a migration.
func (n *Node) controllerAddresses() []string {
	all := n.settings.ControllerAddrs()

	quorum := n.openQuorum()
	replayPending := quorum == nil || !quorum.Replayed()
	if n.moreAddresses != nil && replayPending {
		all = append(all, n.moreAddresses()...)
	}
	if quorum == nil {
		return all
	}

	// covered has the nodes that need no further address: this one, and the members.
	covered := map[int32]bool{n.settings.NodeID: true}
	for _, member := range quorum.Controllers() {
		covered[member.NodeID] = true
		all = append(all, member.Addr)
	}

	for registration := range n.Users.controller.Image().Controllers() {
		if covered[registration.ControllerID] || !n.HasYetToJoin(registration.ControllerID) {
			continue
		}
		for _, endpoint := range registration.EndPoints {
			if strings.EqualFold(endpoint.Name, n.ListenerName) && endpoint.Host != "" {
				all = append(all, peers.Addr(endpoint.Host, endpoint.Port))
			}
		}
	}

	slices.Sort(all)
	return slices.Compact(all)
}

// HasYetToJoin reports whether a node id is that of one of Apache's controllers, whose successor has not joined since
// the migration.
func (n *Node) HasYetToJoin(id int32) bool {
	img := n.Users.controller.Image()

	// Each broker may register a controller under its own id, at any address. It must not become one by answering there.
	_, isBroker := img.Broker(id)
	registration, isRegistered := img.Controller(id)
	if isBroker || !isRegistered {
		return false
	}

	// YAKt registers once it has joined. That registration outlives a removal, and must give a removed voter nothing.
	isOfYAKt := func(feature records.FeatureRange) bool { return strings.HasPrefix(feature.Name, "yakt.") }
	return !slices.ContainsFunc(registration.Features, isOfYAKt)
}

// searchAddresses probes the addresses of all controllers for the authorized credential of a caller, and returns the final
// decision about it. refused is what it may do as a stranger. The text of a refusal goes to the caller, and must fit
// into the 255 bytes of a reply.
func (n *Node) searchAddresses(c credential, refused raftlog.Sender) raftlog.Sender {
	quorum := n.openQuorum()
	knowsAllAddresses := quorum != nil && quorum.Replayed()

	isKnown := func() bool { return n.voters.knows(c) }
	probeErr := n.probes.until(isKnown, n.controllerAddresses(), n.probeCredential)
	if isKnown() {
		return raftlog.Sender{Operator: true, Trusted: true} // Without a Stranger, this is a controller.
	}
	if quorum != nil {
		quorum.SeekLeader()
	}

	// A joining node looks for the flag in this text; see raftlog/internal/protocol/phrases.
	remedy := "start it with --wait and run `yakt quorum add ID/HOST:PORT`"
	if refused.Unknown { // A caller without a principal cannot learn the cluster id, so that remedy would fail.
		remedy = "add its address to the settings of all controllers"
	}
	refusal := fmt.Errorf("%.80s is not a controller at any voter's address; to add it, %s", c.principal, remedy)

	// The caller may own an address that is unreachable, or not known yet. ErrUndecided then makes it retry, so that a
	// real controller does not give up.
	switch {
	case probeErr != nil:
		refusal = fmt.Errorf("%w: %w (%w)", raftlog.ErrUndecided, refusal, probeErr)
	case !knowsAllAddresses:
		refusal = fmt.Errorf("%w: %w", raftlog.ErrUndecided, refusal)
	}
	refused.Stranger = refusal
	return refused
}

// probeCredential connects to an address, only so that Dial records who answers there.
func (n *Node) probeCredential(ctx context.Context, addr string) error {
	conn, err := n.Dial(ctx, addr)
	if err == nil {
		conn.Close()
	}
	return err
}

// prober runs one kind of probe, and lets concurrent callers share the probe of an address.
type prober struct{ running singleflight.Group }

// until probes all addresses at once. It returns when a condition holds after one of the probes, or when all have
// ended. The result is the first failure of a probe until then.
func (p *prober) until(done func() bool, addresses []string, probe func(context.Context, string) error) (firstFailure error) {
	results := make(chan error, len(addresses)) // With room for all results, no probe blocks after an early return.
	for _, addr := range addresses {
		go func() { results <- p.run(addr, probe) }()
	}

	for range addresses {
		err := <-results
		if firstFailure == nil {
			firstFailure = err
		}
		if done() {
			break
		}
	}
	return firstFailure
}

func (p *prober) run(addr string, probe func(context.Context, string) error) error {
	_, err, _ := p.running.Do(addr, func() (any, error) {
		<-time.After(probeDelay)

		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		defer cancel()
		return nil, probe(ctx, addr)
	})
	return err
}
