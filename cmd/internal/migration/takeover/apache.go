package takeover

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/rehearsal"
	"yakt/cmd/internal/peers"
	"yakt/controller/image"
)

// rehearsalFolder is in Apache's directory, because a container may have no other place to write.
const rehearsalFolder = "yakt-rehearsal"

// apacheClient returns a client for the controllers that still run Apache Kafka.
func (t *Takeover) apacheClient(f facts) *client.Client {
	c := &client.Client{Timeout: peers.Timeout, TLS: t.security.TLS, Login: t.security.LoginAtApache()}
	for addr, s := range f.peers {
		if s.Role == Apache {
			c.Servers = append(c.Servers, addr)
		}
	}
	slices.Sort(c.Servers)
	return c
}

// watchApache follows the leader of Apache's quorum until ctx ends, and rehearses with it once.
func (t *Takeover) watchApache(ctx context.Context) {
	var failed time.Time
	for peers.Pause(ctx, maxPollInterval) {
		f := t.snapshot()
		q, err := t.describeApache(ctx, f)
		t.update(func(f *facts) {
			if f.apacheHasLeader = err == nil; f.apacheHasLeader {
				f.apacheLeader = q.Leader
			} else if !f.rehearsed {
				f.rehearsalErr = err
			}
		})
		if err != nil {
			continue
		}
		t.followLeader(q)
		if !f.rehearsed && len(f.problems) == 0 && time.Since(failed) > retryInterval {
			t.rehearse(ctx, q)
			failed = time.Now()
		}
	}
}

var errNoApache = errors.New("none of Apache's controllers answers")

func (t *Takeover) describeApache(ctx context.Context, f facts) (*client.Quorum, error) {
	c := t.apacheClient(f)
	if len(c.Servers) == 0 {
		return nil, errNoApache
	}
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	q, err := c.DescribeOnce(ctx)
	switch {
	case err != nil:
		return nil, err
	case q.Cluster != f.cluster:
		return nil, fmt.Errorf("the controller at %s belongs to cluster %q, and %s to %s; correct the file",
			q.LeaderAddr, q.Cluster, t.settings.ApacheDir, f.cluster)
	}
	switch t.noteLeader(f.log, q) {
	case agreement.Superseded:
		return nil, fmt.Errorf("the leader has epoch %d, so another migration has replaced the log in %s; "+
			"if this node is to join it later, empty that directory", q.Epoch, t.settings.ApacheDir)
	case agreement.OtherVoters:
		return nil, fmt.Errorf("the quorum of the controller at %s shares no voter with the log in %s, so one of "+
			"them was formatted again. If that quorum is the real one, empty this directory; if not, stop that "+
			"controller, and empty its directory",
			q.LeaderAddr, t.settings.ApacheDir)
	}
	return q, nil
}

// followLeader redirects brokers to a leader, and notes the addresses of voters that were added.
func (t *Takeover) followLeader(q *client.Quorum) {
	if leader, ok := q.LeaderAt(t.settings.ListenerName); ok {
		t.signpost.Follow(leader)
	}
	t.update(func(f *facts) {
		for _, m := range q.Voters() {
			_, known := f.peers[m.Address()]
			if !known && m.ID != f.log.Node && len(m.Endpoints) > 0 && !config.SameAddr(m.Address(), t.settings.Advertise) {
				f.peers[m.Address()] = peer{}
			}
		}
	})
}

// rehearse does what `yakt migrate check` does, with the credentials of this node.
func (t *Takeover) rehearse(ctx context.Context, q *client.Quorum) {
	t.logger.Info("rehearsing the migration with Apache's quorum", "leader", q.Leader)
	r, err := rehearsal.OnNode(ctx, t.apacheClient(t.snapshot()), t.settings, filepath.Join(t.settings.ApacheDir, rehearsalFolder))
	t.update(func(f *facts) {
		f.rehearsalErr = err
		if err != nil {
			return
		}
		// A controller that is down is no reason against this node, if the operator goes on anyway.
		f.rehearsalProblems = r.Problems
		if len(r.Unreachable) > 0 {
			f.rehearsalErr = errors.New(strings.Join(r.Unreachable, "; "))
		}
		f.rehearsed = r.Ready()
	})
}

// depose calls an election among the controllers that still run Apache Kafka. One of them may lead
// without a majority, and would keep its brokers until it notices that. The election is in one of
// Apache's epochs, and nobody can win it with an empty log.
func (t *Takeover) depose(ctx context.Context) {
	f := t.snapshot()
	c := t.apacheClient(f)
	for _, addr := range c.Servers {
		req := kmsg.NewPtrVoteRequest()
		req.ClusterID = &f.cluster
		req.Topics = []kmsg.VoteRequestTopic{{Topic: image.MetadataTopic, Partitions: []kmsg.VoteRequestTopicPartition{
			{CandidateEpoch: f.note.Epoch + 1, CandidateID: f.log.Node},
		}}}
		t.background.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
			defer cancel()
			if _, err := c.Request(ctx, addr, req); err != nil {
				t.logger.Debug("cannot call an election at Apache's controller", "address", addr, "err", err)
			}
		})
	}
}
