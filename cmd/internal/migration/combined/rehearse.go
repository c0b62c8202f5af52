package combined

// This file lets one waiting node find out whether it could take over, by a rehearsal on its own disk and with its own
// credentials. A problem that showed only after the election would leave the cluster without a controller.

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/rehearsal"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/records/sleep"
	"yakt/wire/minrate"
)

const (
	// rehearsalPollInterval is how often a node looks whether it can begin a rehearsal.
	rehearsalPollInterval = 100 * time.Millisecond
	// rehearsalBackoff follows a rehearsal that has failed.
	rehearsalBackoff = 5 * time.Second
)

// rehearseUntilReady rehearses until that succeeds or ctx ends. So the node finds its problems long before the
// operator's command does.
func (n *Node) rehearseUntilReady(ctx context.Context) {
	var loggedReason string
	for pause := time.Duration(0); sleep.For(ctx, pause); pause = rehearsalPollInterval {
		state := n.snapshot()
		if state.fetchErr != nil || state.attemptsLeft > 0 {
			continue
		}

		_, err := n.rehearse(ctx)
		if err == nil {
			n.logger.Info("ready to take over from the combined nodes",
				"step", "run `yakt migrate take-over --server "+n.settings.Advertise+"`, and then the same with --yes")
			return
		}

		if err.Error() != loggedReason && ctx.Err() == nil {
			n.logger.Warn("not ready to take over", "why", err)
			loggedReason = err.Error()
		}
		sleep.For(ctx, rehearsalBackoff)
	}
}

// rehearse does what `yakt migrate check` does, and also checks this node's own settings. It returns remarks for the
// operator, and an error if the node must not take over. Ready shows that error afterwards.
func (n *Node) rehearse(ctx context.Context) (notes []string, err error) {
	if err := n.lockRehearsal(ctx); err != nil {
		return nil, err
	}
	defer n.rehearsing.Unlock()
	ctx = minrate.OnProgress(ctx, func(bytes int) { n.rehearsedBytes.Add(int64(bytes)) })

	state := n.snapshot()
	if state.fetchErr != nil {
		return nil, state.fetchErr
	}

	report, err := rehearsal.OnNode(ctx, n.apacheClient(), n.settings, filepath.Join(n.localLog.dir, "rehearsal"))
	if err == nil {
		notes = report.Notes
		err = problemsError(slices.Concat(report.Problems, report.Unreachable, n.checkOwnSettings(state)))
	}
	n.update(func(s *sharedState) { s.rehearsalErr = err })
	return notes, err
}

// lockRehearsal waits until no other rehearsal runs. The progress of that one counts within ctx too, or a command would
// time out behind the rehearsal with which a node starts.
func (n *Node) lockRehearsal(ctx context.Context) error {
	seen := n.rehearsedBytes.Load()
	for !n.rehearsing.TryLock() {
		if !sleep.For(ctx, rehearsalPollInterval) {
			return ctx.Err()
		}
		latest := n.rehearsedBytes.Load()
		minrate.Progress(ctx, int(latest-seen))
		seen = latest
	}
	return nil
}

// checkWithoutLeader is the part of a rehearsal that needs only the node's copy of the log.
func (n *Node) checkWithoutLeader(state sharedState) error {
	if state.epoch == 0 {
		return fmt.Errorf("it has no copy of the log: %w", state.fetchErr)
	}

	old := &migrate.Apache{Voters: &records.KRaftVoters{Voters: state.voters}}
	report := rehearsal.OfStopped(old, n.localLog.image.Load(), rehearsal.Accepted(n.settings))
	return problemsError(slices.Concat(report.Problems, n.checkOwnSettings(state)))
}

// checkOwnSettings compares this node's id, cluster id and addresses with the cluster.
func (n *Node) checkOwnSettings(state sharedState) (problems []string) {
	s := n.settings
	if err := datadir.CheckNoBroker(n.localLog.image.Load(), s.NodeID); err != nil {
		problems = append(problems, err.Error())
	}
	if s.ClusterID != "" && s.ClusterID != state.cluster {
		problems = append(problems, fmt.Sprintf("the combined nodes belong to cluster %s, not to %s; "+
			"correct CLUSTER_ID or --cluster-id", state.cluster, s.ClusterID))
	}

	// Such a node could win the election, but the voters could never fetch from it.
	isRemote := func(v records.Voter) bool { return !config.OnLoopback(peers.AddrOf(v)) }
	if config.OnLoopback(s.Advertise) && slices.ContainsFunc(state.voters, isRemote) {
		problems = append(problems, fmt.Sprintf("other machines cannot reach %s; correct -a or --advertise", s.Advertise))
	}

	// A forgotten list must not turn a quorum that survives a failure into a single controller.
	if s.NamedVoters() == 0 && len(state.voters) > 1 {
		problems = append(problems, "this node would be the only controller; list all of YAKt's nodes with --peers")
	}
	if err := s.CheckOwnEntry(); err != nil {
		problems = append(problems, err.Error())
	}
	return problems
}

// problemsError returns one error that names all problems, or nil if there are none.
func problemsError(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return errors.New(strings.Join(problems, "; "))
}
