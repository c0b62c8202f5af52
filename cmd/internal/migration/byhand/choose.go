package byhand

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
	"yakt/cmd/internal/progress"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
)

// oldLogs are the directories of stopped controllers, of which a migration continues the newest.
type oldLogs []*migrate.Apache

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

// unreadMajority returns the voters whose logs are not among these, if they are a majority. Otherwise each
// majority includes a log that was read, so the newest one has every acknowledged change.
func (logs oldLogs) unreadMajority(voters []int32) []int32 {
	unread := slices.DeleteFunc(slices.Clone(voters), func(id int32) bool {
		return slices.ContainsFunc(logs, func(old *migrate.Apache) bool { return old.Node == id })
	})
	if len(unread) <= len(voters)/2 {
		return nil
	}
	return unread
}

// whyUnproven returns nil if the directories alone prove that the newest log has every acknowledged change.
func (logs oldLogs) whyUnproven() error {
	voters := logs.newest().VoterIDs()
	if len(voters) == 0 {
		return errors.New("the log does not name the other controllers, which may have a newer one")
	}
	if unread := logs.unreadMajority(voters); unread != nil {
		return fmt.Errorf("the controllers %v may have a newer log", unread)
	}
	return nil
}

// openOld opens the directories and prints where their logs end. The caller closes them, also after
// an error. With --from, it waits for processes that are ending, and skips unreadable directories.
func (c *In) openOld() (logs oldLogs, err error) {
	steps := progress.New(c.Screen)
	deadline := time.Now().Add(c.Cluster.Timeout)
	for _, dir := range c.Dirs {
		old, err := datadir.OpenApache(dir, steps)
		for c.followsQuorum() && errors.Is(err, raftlog.ErrInUse) && time.Now().Before(deadline) {
			steps.Show("waiting until the process in %s has ended", dir)
			<-time.After(watchInterval)
			old, err = datadir.OpenApache(dir, steps)
		}
		if err != nil && c.followsQuorum() && !errors.Is(err, raftlog.ErrInUse) {
			fmt.Fprintf(c.Screen, "cannot read %s, so it will not be sealed: %v\n", dir, err)
			continue
		}
		if err != nil {
			return logs, err
		}
		logs = append(logs, old)
		describeApache(old, c.Screen)
		if old.Cluster != logs[0].Cluster {
			return logs, fmt.Errorf("%s and %s belong to two clusters; name only one of them", logs[0].Dir(), dir)
		}
		if takeover.Unrelated(logs[0], old) {
			return logs, fmt.Errorf("the logs in %s and %s share no voter, so one of them was formatted again; "+
				"name only those of the real quorum", logs[0].Dir(), dir)
		}
	}
	return logs, nil
}

func describeApache(old *migrate.Apache, screen io.Writer) {
	fmt.Fprintln(screen, EndOf(old))
	if old.Checkpoint != nil && old.Checkpoint.EndOffset > 0 { // a new cluster begins with an empty one
		fmt.Fprintf(screen, "checkpoint up to offset %d, and %d records after it\n",
			old.Checkpoint.EndOffset, old.End-old.Checkpoint.EndOffset)
	}
	if old.Sealed {
		fmt.Fprintln(screen, "The directory is sealed. An earlier migration was interrupted, or is complete.")
	}
	if old.Follows() {
		fmt.Fprintln(screen, "This is the copy of a broker. It may lack the last changes.")
	}
}

// checkComplete returns nil if the newest of the logs has every acknowledged change. No operator
// has compared it with the others, see docs/decisions/0025.
func (p *follower) checkComplete(logs oldLogs) error {
	if len(logs) == 0 {
		return errors.New("no directory of an old controller can be read")
	}
	newest := logs.newest()
	if newest.End < p.observed.Committed {
		return fmt.Errorf("the log in %s ends at %d, but the controllers had committed up to %d",
			newest.Dir(), newest.End, p.observed.Committed)
	}
	watched := slices.Sorted(maps.Keys(p.observed.Voters))
	voters := newest.VoterIDs()
	if len(voters) == 0 {
		voters = watched
	}
	unread := logs.unreadMajority(voters)
	if unread == nil {
		return nil
	}
	ledLast := slices.ContainsFunc(logs, func(old *migrate.Apache) bool {
		return old.Node == p.observed.Leader && old.LastEpoch == p.observed.Epoch
	})
	// The controllers may have run again since an earlier command, unless it had begun to seal.
	current := p.sawLeader || newest.Sealed
	if ledLast && p.observed.LeaderLast && current && slices.Equal(voters, watched) {
		return nil
	}
	return fmt.Errorf("the controllers %v may have a newer log", unread)
}

// choose returns the log to continue, and whether it may lack acknowledged changes.
func (p *follower) choose(logs oldLogs) (old *migrate.Apache, lossy bool, err error) {
	if len(logs) > 0 && logs[0].Cluster != p.cluster {
		return nil, false, fmt.Errorf("%s does not belong to cluster %s; name another one", logs[0].Dir(), p.cluster)
	}
	unproven := p.checkComplete(logs)
	if unproven == nil {
		return logs.newest(), false, nil
	}
	if !p.cmd.AcceptLoss {
		return nil, false, fmt.Errorf("acknowledged changes may be missing: %w\n"+
			"run `yakt migrate in DIR` without --from and --yes on each controller, and continue the newest log\n"+
			"if their directories are lost for good, repeat this command with --accept-loss", unproven)
	}
	fmt.Fprintf(p.cmd.Screen, "Acknowledged changes may be missing: %v.\n", unproven)
	copied, err := p.Read()
	if err != nil {
		return nil, false, err
	}
	fmt.Fprintf(p.cmd.Screen, "the copy: epoch %d, end %d\n", copied.LastEpoch, copied.End)
	return append(slices.Clone(logs), copied).newest(), true, nil
}

// LogEnd decides which of several logs is the newest.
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
func EndOf(old *migrate.Apache) LogEnd { return LogEnd{old.Node, old.Cluster, old.LastEpoch, old.End} }
