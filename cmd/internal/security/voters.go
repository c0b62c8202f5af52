package security

// Controllers may have a certificate each, or a PLAIN user each, and Apache's files do not list those. But they list
// the controllers' addresses. So a caller counts as a controller if the same credential answers at one of those
// addresses. An address that the caller names itself would prove nothing, since any super user can open a port.
//
// Every connection that this node opens to a controller shows who answers there. If an unknown caller claims to be a
// controller, the node probes the addresses again. Nothing is stored, so a renewed certificate needs no step by the
// operator. Decision 21 has the reasons.

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/controller/access"
	"yakt/raftlog"
	"yakt/wire"
)

const (
	// probeTimeout limits one probe of an address. It is well below the time for which the caller that has caused the
	// probe waits for its handshake.
	probeTimeout = 2 * time.Second
	// probeDelay comes before each probe. It limits their rate at one address, so that callers cannot use this node to
	// flood another one.
	probeDelay = 20 * time.Millisecond
)

// credential is what a controller proves itself with: either a PLAIN user or a certificate. The fields of the other
// kind are empty.
type credential struct {
	// principal is that of the PLAIN user.
	principal string
	// subject is the subject of the certificate, in its raw bytes.
	subject string
	// publicKey is the key of the certificate, in its raw bytes. The subject alone is not enough, because brokers
	// often have the same one.
	publicKey string
}

func certificateCredential(c *x509.Certificate) credential {
	return credential{subject: string(c.RawSubject), publicKey: string(c.RawSubjectPublicKeyInfo)}
}

// voterCredentials remembers who has answered at the addresses of controllers. Any goroutine may use it.
type voterCredentials struct {
	// authorizer knows the super users. It is nil without authorization, and then trusts everybody.
	authorizer *access.Authorizer
	// addresses returns the addresses of the other controllers. complete is false while some may be missing.
	addresses func() (all []string, complete bool)
	// probes lets concurrent callers share one probe of an address.
	probes singleflight.Group

	mu sync.Mutex
	// byAddress has the credential that has last answered at each address. mu guards it.
	byAddress map[string]credential
}

// record notes which credential has just answered at an address.
func (v *voterCredentials) record(addr string, c credential) {
	v.mu.Lock()
	defer v.mu.Unlock()

	v.byAddress[addr] = c
}

// addressesWhere returns the addresses whose credential meets a condition, in no particular order.
func (v *voterCredentials) addressesWhere(condition func(credential) bool) []string {
	v.mu.Lock()
	defer v.mu.Unlock()

	var addresses []string
	for addr, c := range v.byAddress {
		if condition(c) {
			addresses = append(addresses, addr)
		}
	}
	return addresses
}

// knows reports whether a credential is the last one that has answered at some controller's address.
func (v *voterCredentials) knows(c credential) bool {
	addresses := v.addressesWhere(func(known credential) bool { return known == c })
	return len(addresses) > 0
}

// AddAddresses supplies addresses of controllers that the settings lack. They count until the node has replayed its
// log. Call it before a port is served.
func (n *Node) AddAddresses(more func() []string) { n.moreAddresses = more }

// controllerAddresses returns the addresses at which other controllers may answer: those in the settings, those of the
// voters, and those of registered controllers that do not vote. complete says that the node has replayed a log with
// voters, so that none is missing.
func (n *Node) controllerAddresses() (all []string, complete bool) {
	all = n.settings.ControllerAddrs()

	log := n.Users.startedLog()
	replayPending := log == nil || !log.Replayed()
	if n.moreAddresses != nil && replayPending {
		all = append(all, n.moreAddresses()...)
	}
	if log == nil {
		return all, false
	}

	addEndpoint := func(listener, host string, port uint16) {
		if strings.EqualFold(listener, n.ListenerName) && host != "" {
			all = append(all, peers.Addr(host, port))
		}
	}

	// covered has the nodes that need no further address: this one, and the voters that have been added.
	covered := map[int32]bool{n.settings.NodeID: true}
	voters := log.Voters()
	for _, voter := range voters {
		if !covered[voter.ID] {
			covered[voter.ID] = true
			endpoint := voter.Endpoints[0]
			addEndpoint(endpoint.Name, endpoint.Host, endpoint.Port)
		}
	}

	// After a migration, the controllers that have yet to join are registered, but are no voters.
	// Each broker may register a controller under its own id, at any address. It must not become one by answering there.
	img := n.Users.controller.Image()
	for registration := range img.Controllers() {
		_, isBroker := img.Broker(registration.ControllerID)
		if isBroker || covered[registration.ControllerID] {
			continue
		}
		for _, endpoint := range registration.EndPoints {
			addEndpoint(endpoint.Name, endpoint.Host, endpoint.Port)
		}
	}

	slices.Sort(all)
	return slices.Compact(all), len(voters) > 0 && log.Replayed()
}

// usesAddressRule reports whether this listener recognizes controllers with other principals by their addresses. Only
// the first listener does, and a list in yakt.controller.principals replaces the rule.
func (l *Listener) usesAddressRule() bool { return l.voters != nil && len(l.listedPrincipals) == 0 }

// principalIsEligible reports whether a principal counts as a controller's if it answers at a controller's address. As
// in Kafka it must be a super user. An ACL cannot do, because the ACLs are in the log, and reading that needs a quorum.
func (l *Listener) principalIsEligible(principal string) bool {
	return l.usesAddressRule() && l.voters.authorizer.Trusts(access.Caller{Principal: principal})
}

// certificateIsEligible reports whether a certificate with this principal counts as a controller's if it answers at a
// controller's address.
func (l *Listener) certificateIsEligible(principal string) bool {
	// If controllers log in with PLAIN, certificates only encrypt, and brokers often have the same one.
	if l.login != nil {
		return false
	}
	// Controllers may share a principal that proves too little by itself. They need no further setting for that.
	own, _ := l.TLS.Self() // It is empty after an error.
	hasOwnPrincipal := principal != "" && principal == own
	if hasOwnPrincipal || slices.Contains(l.listedPrincipals, principal) {
		return l.voters != nil
	}
	// With SASL, super.users names the users of SASL and no certificates, so it cannot be a condition.
	if l.SASL != nil {
		return l.usesAddressRule()
	}
	return l.principalIsEligible(principal)
}

// eligibleCredential returns the credential of a caller, and whether it counts as a controller's if it answers at a
// controller's address.
func (l *Listener) eligibleCredential(p wire.Peer) (c credential, eligible bool) {
	switch {
	case p.Login != nil:
		eligible = l.usesControllerMechanism(p) && l.principalIsEligible(p.Login.Principal)
		return credential{principal: p.Login.Principal}, eligible
	case p.Leaf != nil:
		return certificateCredential(p.Leaf), l.certificateIsEligible(p.Certificate)
	}
	return credential{}, false
}

// recognizeByAddress reports whether the credential of a caller has answered at a controller's address. It probes
// addresses only for a certificate that may be the renewed one of a known controller.
func (l *Listener) recognizeByAddress(p wire.Peer) bool {
	c, eligible := l.eligibleCredential(p)
	if !eligible {
		return false
	}
	if l.voters.knows(c) {
		return true
	}

	// Only a controller's certificate spares its owner the login and the ACLs, so the answer is needed now. But without
	// SASL, a super user's certificate is enough for everything but raft, and there provisionalRefusal probes later.
	isCertificate := c.publicKey != ""
	canWait := l.SASL == nil && l.voters.authorizer.Trusts(access.Caller{Principal: p.Certificate})
	if isCertificate && !canWait {
		withSameSubject := l.voters.addressesWhere(func(known credential) bool { return known.subject == c.subject })
		l.probeUntilKnown(c, withSameSubject)
	}
	return l.voters.knows(c)
}

// probeUntilKnown probes all addresses at once. It returns when the wanted credential has answered at one of them, or
// when all probes have ended. The result is the first failure of a probe until then.
func (l *Listener) probeUntilKnown(wanted credential, addresses []string) (firstFailure error) {
	results := make(chan error, len(addresses)) // With room for all results, no probe blocks after an early return.
	for _, addr := range addresses {
		go func() { results <- l.probe(addr) }()
	}

	for range addresses {
		err := <-results
		if firstFailure == nil {
			firstFailure = err
		}
		if l.voters.knows(wanted) {
			break
		}
	}
	return firstFailure
}

// probe connects to an address, only so that Dial records who answers there.
func (l *Listener) probe(addr string) error {
	_, err, _ := l.voters.probes.Do(addr, func() (any, error) {
		<-time.After(probeDelay)

		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		defer cancel()
		conn, err := l.Dial(ctx, addr)
		if err == nil {
			conn.Close()
		}
		return nil, err
	})
	return err
}

// provisionalRefusal is the refusal of a caller whose credential is eligible, but has not been seen at a controller's
// address yet. It is a link.Doubt: raftlog calls Resolve if the caller claims to be a controller.
type provisionalRefusal struct {
	// error is the refusal that stands unless Resolve is called.
	error
	// listener has accepted the caller's connection, and makes the probes.
	listener *Listener
	// credential is what the caller has authenticated with.
	credential credential
	// callerName names the caller in errors.
	callerName string
	// sender is what the caller may do as long as it is no controller.
	sender raftlog.Sender
}

// Resolve probes the addresses of all controllers, and returns the final decision about the caller. The text of a
// refusal goes to the caller, and must fit into the 255 bytes of a reply.
func (r provisionalRefusal) Resolve() raftlog.Sender {
	voters := r.listener.voters
	addresses, complete := voters.addresses()
	probeErr := r.listener.probeUntilKnown(r.credential, addresses)
	if voters.knows(r.credential) {
		return raftlog.Sender{Operator: true, Trusted: true} // Without a Stranger, this is a controller.
	}

	// A joining node looks for the flag in this text; see raftlog/internal/phrases.
	remedy := "start it with --wait and run `yakt quorum add ID/HOST:PORT`"
	if r.sender.Unknown { // A caller without a principal cannot learn the cluster id, so that remedy would fail.
		remedy = "list all controllers in " + config.ControllersKey
	}
	refusal := fmt.Errorf("%.80s is not a controller at any voter's address; to add it, %s", r.callerName, remedy)

	// The caller may own an address that is unreachable, or not known yet. ErrUndecided then makes it retry, so that a
	// real controller does not give up.
	switch {
	case probeErr != nil:
		refusal = fmt.Errorf("%w: %w (%w)", raftlog.ErrUndecided, refusal, probeErr)
	case !complete:
		refusal = fmt.Errorf("%w: %w", raftlog.ErrUndecided, refusal)
	}

	sender := r.sender
	sender.Stranger = refusal
	return sender
}
