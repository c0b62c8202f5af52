package node

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/peers"
	"yakt/controller/access"
	"yakt/httpapi"
)

const (
	// votersTimeout is how long a client waits until this node knows its own quorum. Then it asks another node.
	votersTimeout = 3 * time.Second
	// diskStuckTimeout is how long a write may block before the node counts as stuck.
	diskStuckTimeout = 5 * time.Second
)

// Begin implements Receiver. A node whose directory is set aside only tells that to `yakt status`.
func (n serving) Begin(
	ctx context.Context, from access.Caller, req kmsg.Request,
) (_ func() (kmsg.Response, error), ready bool) {
	if describe, ok := req.(*kmsg.DescribeQuorumRequest); ok {
		return n.describeQuorum(ctx, from, describe)
	}
	if n.log.Verdict() != "" {
		return connectionCloser{}.Begin(ctx, from, req)
	}
	if key := kmsg.Key(req.Key()); (key == kmsg.Metadata || key == kmsg.DescribeCluster) && n.log.MayNameOtherVoters() {
		return func() (kmsg.Response, error) { return n.afterOwnVoters(ctx, from, req) }, false
	}
	return n.controller.Begin(ctx, from, req)
}

// afterOwnVoters answers a request for the controllers. A client of a copied or restored cluster would
// send its changes to the original, if it got those in the old records.
func (n serving) afterOwnVoters(ctx context.Context, from access.Caller, req kmsg.Request) (kmsg.Response, error) {
	for began := time.Now(); n.log.MayNameOtherVoters(); {
		if time.Since(began) > votersTimeout || !peers.Pause(ctx, 2*time.Millisecond) {
			return nil, net.ErrClosed
		}
	}
	finish, _ := n.controller.Begin(ctx, from, req)
	return finish()
}

// whyStuck names the work that stands still, or nothing.
func (n *Node) whyStuck() string {
	switch blocked := n.log.DiskBlocked(); {
	case blocked > diskStuckTimeout:
		return fmt.Sprintf("a write to its disk has not ended for %v", blocked.Round(time.Second))
	case n.controller.Stuck():
		return "its changes have not been committed for several seconds"
	}
	return ""
}

// addStanding adds the evidence that this node works only in part.
func (n *Node) addStanding(f *httpapi.NodeFacts) {
	s := n.log.Standing()
	f.SetAside, f.Stuck, f.CutOff = n.log.Verdict(), n.whyStuck(), !s.Connected
	f.Uncalled, f.Unheard, f.Differing = s.Uncalled, s.Unheard, s.Differing
	f.Refused, f.Unresolved = n.controller.RefusedBrokers(), map[int32]string{}
	for _, v := range n.voters() {
		if err := n.security.Unresolved(peers.AddrOf(v)); err != nil && v.ID != f.ID {
			f.Unresolved[v.ID] = err.Error()
		}
	}
	if err := n.security.CheckOwnCredential(); err != nil {
		f.Credential = err.Error()
	}
	f.Reload = n.security.RefusedFiles()
	if leader, _ := n.controller.Leader(); leader < 0 && s.Moving && n.otherVotersClause() != "" && f.SetAside == "" {
		place, _ := n.settings.List()
		f.Unadmitted = fmt.Sprintf("it runs at %s, and takes the other controllers from %s", n.settings.Advertise, place)
	}
	for _, stranger := range s.Strangers {
		facts := httpapi.StrangerFacts{ID: stranger.Node, Address: stranger.Address, Why: stranger.Why}
		if stranger.Unlisted {
			facts.Edit = n.settings.HowToList(stranger.Node, stranger.Address)
		}
		f.Strangers = append(f.Strangers, facts)
	}
}
