package security

import (
	"context"
	"crypto/x509"
	"fmt"
	"maps"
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
	"yakt/wire/sasl"
)

// Controllers may have a certificate each, or a PLAIN user each. A node then recognizes a caller
// because the same credential answers at the address of a voter. Every connection that it opens to
// a controller tells it who answers there, and an unknown caller makes it look again. See
// docs/decisions/0021.

const (
	// lookTimeout is well below the time that a caller waits for its handshake.
	lookTimeout = 2 * time.Second
	// lookPause limits the rate of looks at an address, so that callers cannot flood it from here.
	lookPause = 20 * time.Millisecond
)

// credential is what a controller proves itself with.
type credential struct {
	principal string // of its PLAIN user
	subject   string // of its certificate
	key       string // the public key in it
}

func ofCertificate(c *x509.Certificate) credential {
	return credential{subject: string(c.RawSubject), key: string(c.RawSubjectPublicKeyInfo)}
}

// voters remembers who has answered at the addresses of controllers.
type voters struct {
	authorizer *access.Authorizer
	// addresses returns those of the other controllers. They are complete once the log is open.
	addresses func() (all []string, complete bool)

	looks    singleflight.Group
	mu       sync.Mutex
	answered map[string]credential // by address
}

func (v *voters) learn(addr string, c credential) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.answered[addr] = c
}

// where returns the addresses at which a fitting credential has answered last.
func (v *voters) where(fits func(credential) bool) []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(v.answered)), func(addr string) bool {
		return !fits(v.answered[addr])
	})
}

func (v *voters) knows(c credential) bool {
	return len(v.where(func(known credential) bool { return known == c })) > 0
}

// controllerAddresses returns the addresses in the settings, those of the voters, and those of
// registered controllers that do not vote. After a migration the last ones are yet to join.
func (n *Node) controllerAddresses() (all []string, complete bool) {
	all = n.settings.ControllerAddrs()
	log := n.Users.log.Load()
	if n.moreAddresses != nil && (log == nil || !log.Replayed()) {
		all = append(all, n.moreAddresses()...)
	}
	if log == nil {
		return all, false
	}
	add := func(name, host string, port uint16) {
		if strings.EqualFold(name, n.ListenerName) && host != "" {
			all = append(all, peers.Addr(host, port))
		}
	}
	votes := map[int32]bool{n.settings.NodeID: true}
	for _, v := range log.Voters() {
		complete = true
		if !votes[v.ID] {
			votes[v.ID] = true
			add(v.Endpoints[0].Name, v.Endpoints[0].Host, v.Endpoints[0].Port)
		}
	}
	for c := range n.Users.controller.Image().Controllers() {
		for _, e := range c.EndPoints {
			if !votes[c.ControllerID] {
				add(e.Name, e.Host, e.Port)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all), complete && log.Replayed()
}

// mayVote reports whether a principal is a controller's if it answers at a voter's address. As in
// Kafka it must be a super user, because the ACLs are in the log. A list of principals is final.
func (l *Listener) mayVote(principal string) bool {
	return l.voters != nil && len(l.controllers) == 0 && l.voters.authorizer.Trusts(access.Caller{Principal: principal})
}

// certificateMayVote is mayVote for a certificate. With SASL, super.users names no certificates.
func (l *Listener) certificateMayVote(principal string) bool {
	return l.login == nil && (l.mayVote(principal) || l.voters != nil && len(l.controllers) == 0 && l.SASL != nil)
}

// claim returns the credential of a caller, if it could be a controller's.
func (l *Listener) claim(p wire.Peer) (c credential, ok bool) {
	switch {
	case p.Login != nil:
		ok = l.login != nil && p.Mechanism == sasl.Plain && l.mayVote(p.Login.Principal)
		return credential{principal: p.Login.Principal}, ok
	case p.Leaf != nil:
		return ofCertificate(p.Leaf), l.certificateMayVote(p.Certificate)
	}
	return c, false
}

// isKnownVoter reports whether the credential of a caller has answered at a voter's address. It
// only looks again for a certificate that may have been renewed.
func (l *Listener) isKnownVoter(p wire.Peer) bool {
	c, ok := l.claim(p)
	if !ok || l.voters.knows(c) {
		return ok
	}
	// Without SASL, a super user needs no more than its certificate for anything but raft.
	if l.SASL != nil && c.key != "" {
		l.look(c, l.voters.where(func(known credential) bool { return known.subject == c.subject }))
	}
	return l.voters.knows(c)
}

// look connects to addresses until a credential answers at one. It returns the first failure.
func (l *Listener) look(wanted credential, addresses []string) (failure error) {
	results := make(chan error, len(addresses))
	for _, addr := range addresses {
		go func() {
			_, err, _ := l.voters.looks.Do(addr, func() (any, error) {
				<-time.After(lookPause)
				ctx, cancel := context.WithTimeout(context.Background(), lookTimeout)
				defer cancel()
				conn, err := l.Dial(ctx, addr)
				if err == nil {
					conn.Close()
				}
				return nil, err
			})
			results <- err
		}()
	}
	for range addresses {
		if err := <-results; failure == nil {
			failure = err
		}
		if l.voters.knows(wanted) {
			break
		}
	}
	return failure
}

// doubt is the refusal of a caller that could be a controller. raftlog resolves it if the caller
// claims to be one.
type doubt struct {
	error
	listener *Listener
	claim    credential
	name     string
	sender   raftlog.Sender // without the doubt
}

// Resolve implements link.Doubt. Its texts must fit into the 255 bytes of a reply.
func (d doubt) Resolve() raftlog.Sender {
	addresses, complete := d.listener.voters.addresses()
	failure := d.listener.look(d.claim, addresses)
	if d.listener.voters.knows(d.claim) {
		return raftlog.Sender{Operator: true, Trusted: true}
	}
	remedy := "start it with --wait and run `yakt quorum add`"
	if d.sender.Unknown { // it cannot learn the cluster id
		remedy = "list all controllers in " + config.ControllersKey
	}
	d.sender.Stranger = fmt.Errorf("%.80s is not a controller at any voter's address; to add it, %s", d.name, remedy)
	switch {
	case failure != nil:
		d.sender.Stranger = fmt.Errorf("%w: %w (%w)", raftlog.ErrUndecided, d.sender.Stranger, failure)
	case !complete:
		d.sender.Stranger = fmt.Errorf("%w: %w", raftlog.ErrUndecided, d.sender.Stranger)
	}
	return d.sender
}
