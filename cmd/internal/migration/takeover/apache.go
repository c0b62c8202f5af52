package takeover

// While a node waits to take over, the other controllers may still run Apache Kafka and have a leader. This file has
// the node's requests to them. It finds that leader, redirects brokers to it, and rehearses the migration with its log.

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/rehearsal"
	"yakt/records/sleep"
)

// rehearsalFolder holds the files of a rehearsal. It is in Apache's directory, because a container may have no other
// place to write.
const rehearsalFolder = "yakt-rehearsal"

var errNoApache = errors.New("none of Apache's controllers responds")

// apacheClient returns a client for the controllers that still run Apache Kafka.
func (t *Takeover) apacheClient(f facts) *client.Client {
	apache := &client.Client{Timeout: peers.Timeout, TLS: t.security.TLS, Login: t.security.LoginAtApache()}
	for addr, p := range f.peers {
		if p.status.Role == Apache {
			apache.Servers = append(apache.Servers, addr)
		}
	}
	slices.Sort(apache.Servers)
	return apache
}

// watchApache follows the leader of Apache's quorum until ctx ends, and rehearses with it until one rehearsal passes.
func (t *Takeover) watchApache(ctx context.Context) {
	var lastRehearsal time.Time
	for sleep.For(ctx, maxPollInterval) {
		f := t.snapshot()
		quorum, err := t.findApacheLeader(ctx, f)
		if err != nil {
			t.recordNoLeader(err)
			continue
		}

		t.update(func(f *facts) {
			f.apacheHasLeader = true
			f.apacheLeader = quorum.Leader
		})
		t.followLeader(quorum)

		// f.problems are those of this node's own log and settings, which rule out a take-over whatever a rehearsal finds.
		needsRehearsal := !f.rehearsed && len(f.problems) == 0
		if needsRehearsal && time.Since(lastRehearsal) > retryInterval {
			t.rehearse(ctx, quorum)
			lastRehearsal = time.Now()
		}
	}
}

// recordNoLeader records why the node has no leader to rehearse with. A rehearsal that has passed stays valid.
func (t *Takeover) recordNoLeader(err error) {
	t.update(func(f *facts) {
		f.apacheHasLeader = false
		if !f.rehearsed {
			f.rehearsalErr = err
		}
	})
}

// findApacheLeader returns Apache's quorum as its leader describes it, and records that leader's high watermark as
// evidence. It fails if there is no leader, or if its quorum is not the one that this node's log belongs to.
func (t *Takeover) findApacheLeader(ctx context.Context, f facts) (*client.Quorum, error) {
	apache := t.apacheClient(f)
	if len(apache.Servers) == 0 {
		return nil, errNoApache
	}

	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	quorum, err := apache.DescribeOnce(ctx)
	if err != nil {
		return nil, err
	}
	if quorum.Cluster != f.cluster {
		// "The file" is this node's configuration file, which names both the controllers and the directory.
		return nil, fmt.Errorf("the controller at %s belongs to cluster %q, but %s belongs to cluster %s; correct the properties file",
			quorum.LeaderAddr, quorum.Cluster, t.settings.ApacheDir, f.cluster)
	}

	whyNot := t.recordLeader(f.log, quorum)
	switch whyNot {
	case agreement.Superseded:
		return nil, fmt.Errorf("the leader's epoch has jumped to %d, so another migration has replaced the log in %s; "+
			"if this node is to join that quorum later, move the files of that directory elsewhere", quorum.Epoch, t.settings.ApacheDir)
	case agreement.OtherVoters:
		return nil, fmt.Errorf("the quorum of the controller at %s shares no voter with the log in %s, so one of them was reformatted. "+
			"If that quorum is the real one, with the cluster's original metadata, move this directory's files elsewhere; "+
			"otherwise stop that controller, and move its files elsewhere",
			quorum.LeaderAddr, t.settings.ApacheDir)
	}
	return quorum, nil
}

// followLeader redirects brokers to a leader, and records the addresses of voters that were added, so that they are polled.
func (t *Takeover) followLeader(quorum *client.Quorum) {
	if leader, ok := quorum.LeaderAt(t.settings.ListenerName); ok {
		t.signpost.Follow(leader)
	}

	t.update(func(f *facts) {
		for _, voter := range quorum.Voters() {
			if len(voter.Endpoints) == 0 {
				continue
			}
			addr := voter.Address()
			_, known := f.peers[addr]
			isSelf := voter.ID == f.log.Node || config.SameAddr(addr, t.settings.Advertise)
			if !known && !isSelf {
				f.peers[addr] = peer{}
			}
		}
	})
}

// rehearse does what `yakt migrate check` does, with the credentials of this node, and records the result.
func (t *Takeover) rehearse(ctx context.Context, quorum *client.Quorum) {
	t.logger.Info("rehearsing the migration with Apache's quorum (a read-only dry run)", "leader", quorum.Leader)
	apache := t.apacheClient(t.snapshot())
	dir := filepath.Join(t.settings.ApacheDir, rehearsalFolder)
	report, err := rehearsal.OnNode(ctx, apache, t.settings, dir)

	t.update(func(f *facts) {
		f.rehearsalErr = err
		if err != nil {
			return
		}

		// rehearsalProblems keep this node from voting, and rehearsalErr does not (see facts.hasProblems). A controller
		// that is down is only the latter, so that the node can still vote if the operator goes on anyway.
		f.rehearsalProblems = report.Problems
		if len(report.Unreachable) > 0 {
			f.rehearsalErr = errors.New(strings.Join(report.Unreachable, "; "))
		}
		f.rehearsed = report.Ready()
	})
}
