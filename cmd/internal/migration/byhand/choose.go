package byhand

// `yakt migrate in` gets the directories of one or more of Apache's stopped controllers. This file opens them, chooses
// the newest log, and decides whether that is proven to have every acknowledged change. As in Raft, each such change is
// in the logs of a majority. See docs/design/migration.md#an-offline-migration-needs-a-complete-log.

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/takeover"
	"yakt/cmd/internal/observe/progress"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
)

// oldLogs are the directories of stopped controllers, of which a migration continues the newest.
type oldLogs []*migrate.Apache

// openOld opens the directories and prints where their logs end. The caller closes them, also after
// an error. With --from, it waits for processes that are ending, and skips unreadable directories.
func (c *In) openOld() (logs oldLogs, err error) {
	steps := progress.New(c.Screen)
	deadline := time.Now().Add(c.Cluster.Timeout)

	for _, dir := range c.Dirs {
		old, err := c.openDir(dir, steps, deadline)
		if err != nil {
			isUnreadable := !errors.Is(err, raftlog.ErrInUse)
			if c.followsQuorum() && isUnreadable {
				fmt.Fprintf(c.Screen, "cannot read %s, so it will not be sealed: %v\n", dir, err)
				continue
			}
			return logs, err
		}
		logs = append(logs, old)
		describeApache(old, c.Screen)

		// Epochs and offsets only tell which log is newer if both are of one quorum.
		first := logs[0]
		if old.Cluster != first.Cluster {
			return logs, fmt.Errorf("%s and %s belong to different clusters; pass only one of them", first.Dir(), dir)
		}
		if takeover.Unrelated(first, old) {
			return logs, fmt.Errorf("the logs in %s and %s share no voter, so one of them was reformatted; pass only the directories of "+
				"the real quorum", first.Dir(), dir)
		}
		if err := logs[:len(logs)-1].checkSameHistory(old); err != nil {
			return logs, err
		}
	}
	return logs, nil
}

// checkSameHistory returns an error if a further log contradicts one of these.
func (logs oldLogs) checkSameHistory(further *migrate.Apache) error {
	for _, old := range logs {
		contradicts, err := old.Contradicts(further)
		if err != nil {
			return err
		}
		if contradicts {
			return fmt.Errorf("the logs in %s and %s have diverged within one epoch, so one of them was reformatted or restored; pass "+
				"only the directories of the real quorum", old.Dir(), further.Dir())
		}
	}
	return nil
}

// openDir opens one directory. With --from it retries until a deadline while that is in use, because a controller
// closes its port before it releases its directory.
func (c *In) openDir(dir string, steps *progress.Reporter, deadline time.Time) (*migrate.Apache, error) {
	for {
		old, err := datadir.OpenApache(dir, steps)
		isEnding := c.followsQuorum() && errors.Is(err, raftlog.ErrInUse)
		if !isEnding || !time.Now().Before(deadline) {
			return old, err
		}
		steps.Show("waiting until the process in %s has ended", dir)
		<-time.After(watchInterval)
	}
}

// describeApache prints what the operator needs to compare a directory with those on other hosts.
func describeApache(old *migrate.Apache, screen io.Writer) {
	fmt.Fprintln(screen, EndOf(old))
	if old.Checkpoint != nil && old.Checkpoint.EndOffset > 0 { // A new cluster begins with an empty one.
		fmt.Fprintf(screen, "checkpoint up to offset %d, and %d records after it\n",
			old.Checkpoint.EndOffset, old.End-old.Checkpoint.EndOffset)
	}
	if old.Sealed {
		fmt.Fprintln(screen, "The directory is sealed (locked against any start) by an earlier migration, "+
			"which was interrupted or is complete.")
	}
	if old.Follows() {
		fmt.Fprintln(screen, "This is a broker's metadata log. It may be missing the latest changes.")
	}
}

func (logs oldLogs) close() (err error) {
	for _, old := range logs {
		err = errors.Join(err, old.Close())
	}
	return err
}

// newest returns the log that would win an election. Among equals it is the first.
func (logs oldLogs) newest() *migrate.Apache {
	return slices.MaxFunc(logs, func(a, b *migrate.Apache) int {
		return cmp.Or(cmp.Compare(a.LastEpoch, b.LastEpoch), cmp.Compare(a.End, b.End))
	})
}

// unreadMajority returns the voters whose logs are not among these, if they are a majority. Otherwise it returns nil:
// each majority then includes a log that was read, so the newest one has every acknowledged change.
func (logs oldLogs) unreadMajority(voters []int32) []int32 {
	var unread []int32
	for _, id := range voters {
		wasRead := slices.ContainsFunc(logs, func(old *migrate.Apache) bool { return old.Node == id })
		if !wasRead {
			unread = append(unread, id)
		}
	}

	if len(unread) <= len(voters)/2 {
		return nil
	}
	return unread
}

// whyUnproven returns nil if the directories alone prove that the newest log has every acknowledged change.
func (logs oldLogs) whyUnproven() error {
	voters := logs.newest().VoterIDs()
	if len(voters) == 0 {
		return errors.New("the log does not list the other controllers, which may have a newer log")
	}

	unread := logs.unreadMajority(voters)
	if unread != nil {
		return fmt.Errorf("the controllers %v may have a newer log", unread)
	}
	return nil
}

// A choice is the log to continue, with what is known about its completeness.
type choice struct {
	log *migrate.Apache
	// lossy says that the migration goes ahead as one that loses acknowledged changes.
	lossy bool
	// unproven says why another controller may have a newer log, which the operator has to rule out. It is nil with --from.
	unproven error
}

// hasSingleVoter reports whether the log is of a quorum of one. That commits each record at once, so nothing in the
// directory would show that it is an old copy. Only a broker with more records can.
func (c choice) hasSingleVoter() bool { return len(c.log.VoterIDs()) == 1 }

// isProvenComplete reports whether the log is known to have all committed records.
func (c choice) isProvenComplete() bool { return c.unproven == nil && !c.lossy && !c.hasSingleVoter() }

// warning returns what the operator should check before the node starts. A lossy choice is reported as such instead.
func (c choice) warning() string {
	switch {
	case c.lossy:
		return ""
	case c.unproven != nil:
		return fmt.Sprintf(unprovenIn, c.unproven)
	case c.hasSingleVoter():
		return fmt.Sprintf(
			"If %s is an older copy of the controller's directory and not the one that it last ran on, "+
				"repeat this command with --undo.\n", c.log.Dir())
	}
	return ""
}

// unprovenIn is the warning of `yakt migrate in` for a log that others may surpass. Its argument is the reason.
const unprovenIn = `
Warning: this log is not proven complete, because %v.
Compare epoch and end on the other controllers before you start the node. If their log is newer, repeat this command with --undo.
After the start, brokers with a newer metadata log keep serving clients, and "yakt quorum status" lists them. Then see
"After a migration from the wrong directory" in docs/recover/disasters.md.
`

// choose returns the log to continue without --from, and takes the node's id and address from the first directory.
// The operator compares the logs of the hosts, so an unproven one is only a warning. A broker's copy may always lag.
func (c *In) choose(logs oldLogs) (choice, error) {
	newest := logs.newest()
	if err := c.fillFromLog(logs[0]); err != nil {
		return choice{}, err
	}
	return choice{log: newest, lossy: newest.Follows() || c.AcceptLoss, unproven: logs.whyUnproven()}, nil
}

// choose returns the log to continue with --from. No operator has compared it with the others, so it must be proven
// complete, unless the operator accepts a loss.
func (f *follower) choose(logs oldLogs) (choice, error) {
	if len(logs) > 0 && logs[0].Cluster != f.cluster {
		return choice{}, fmt.Errorf("%s does not belong to cluster %s; pass another directory", logs[0].Dir(), f.cluster)
	}

	unproven := f.checkComplete(logs)
	if unproven == nil {
		return choice{log: logs.newest()}, nil
	}

	// The copy of another log must neither make these logs look incomplete, nor be continued in their place.
	for _, old := range logs {
		if err := f.checkSameLog(old); err != nil {
			return choice{}, err
		}
	}
	if !f.cmd.AcceptLoss {
		return choice{}, fmt.Errorf("acknowledged changes may be missing: %w\non each controller, "+
			"run `yakt migrate in DIR -d NEW` with neither --from nor --yes, "+
			"and then import the log with the highest epoch and end\n"+
			"if their directories are permanently lost, repeat this command with --accept-loss",
			unproven)
	}

	// The follower's own copy may now be the best log that is left.
	fmt.Fprintf(f.cmd.Screen, "Acknowledged changes may be missing: %v.\n", unproven)
	copied, err := f.Read()
	if err != nil {
		return choice{}, err
	}
	fmt.Fprintf(f.cmd.Screen, "the log replicated with --from: epoch %d, end %d\n", copied.LastEpoch, copied.End)
	best := append(slices.Clone(logs), copied).newest()

	// A copy from before a second format is often the longer log. If it won without a comparison, the old cluster's
	// metadata would be continued, and the real directories sealed.
	for _, old := range logs {
		if best == copied && !canCompare(old, copied) {
			return choice{}, fmt.Errorf("the log in %s has no offset in common with the log replicated to %s, "+
				"so they may belong to different clusters with the same id\nif %[2]s is outdated, "+
				"move it elsewhere and repeat this command\nif %[1]s is outdated, repeat the command without it", old.Dir(), f.Dir)
		}
	}
	return choice{log: best, lossy: true}, nil
}

// canCompare reports whether two logs have batches at some common offset, or one of them is empty.
func canCompare(a, b *migrate.Apache) bool {
	endsBefore := func(earlier, later *migrate.Apache) bool {
		return earlier.End > 0 && later.Checkpoint != nil && earlier.End <= later.Checkpoint.EndOffset
	}
	return !endsBefore(a, b) && !endsBefore(b, a)
}

// checkComplete returns nil if the newest of the logs has every acknowledged change. It must reach the high watermark
// that the follower has seen, and the logs must be those of a majority, or include that of a leader which stopped last.
func (f *follower) checkComplete(logs oldLogs) error {
	if len(logs) == 0 {
		return errors.New("no directory of an old controller can be read")
	}
	newest := logs.newest()
	if newest.End < f.observed.Committed {
		return fmt.Errorf("the log in %s ends at %d, but the controllers had committed up to %d",
			newest.Dir(), newest.End, f.observed.Committed)
	}

	watchedVoters := slices.Sorted(maps.Keys(f.observed.Voters))
	voters := newest.VoterIDs()
	if len(voters) == 0 {
		voters = watchedVoters
	}
	unread := logs.unreadMajority(voters)
	if unread == nil {
		return nil
	}

	// A leader that has outlived its majority has every commit. That rests on watching each of its voters stop.
	hasLeadersLog := slices.ContainsFunc(logs, func(old *migrate.Apache) bool {
		return old.Node == f.observed.Leader && old.LastEpoch == f.observed.Epoch
	})
	stoppedLast := f.observed.LeaderLast && slices.Equal(voters, watchedVoters)
	// The controllers may have run again since an earlier command watched them, unless it had begun to seal.
	observationIsCurrent := f.sawLeader || newest.Sealed
	if hasLeadersLog && stoppedLast && observationIsCurrent {
		return nil
	}
	return fmt.Errorf("the controllers %v may have a newer log", unread)
}

// LogEnd decides which of several logs is the newest: the one with the highest epoch, and among equals the highest end.
type LogEnd struct {
	NodeID  int32  `json:"nodeId"`
	Cluster string `json:"clusterId"`
	Epoch   int32  `json:"epoch"`
	End     int64  `json:"endOffset"`
}

func (l LogEnd) String() string {
	return fmt.Sprintf("node %d of cluster %s: epoch %d, end %d", l.NodeID, l.Cluster, l.Epoch, l.End)
}

// EndOf returns the end of a log in Apache's layout.
func EndOf(old *migrate.Apache) LogEnd {
	return LogEnd{NodeID: old.Node, Cluster: old.Cluster, Epoch: old.LastEpoch, End: old.End}
}
