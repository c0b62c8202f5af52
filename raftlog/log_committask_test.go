package raftlog

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestCommitTaskFailsUntilAChangeIsCommittedOrTheTermEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Bool
		c := emptyCluster(t, 2)
		l, err := c.tryStart(0, func(config *Config) {
			config.OnTask = func(task string, err error) {
				if task == CommitTask {
					failing.Store(err != nil)
				}
			}
		})
		must(err)
		l.lead()
		c.join(1, 0)
		c.awaitVoters(l, 1, 2)
		outdated := l.build("a", "dropped")
		appendOutdated := func() { l.append(outdated) }

		for _, step := range []struct {
			name  string
			do    func()
			fails bool
		}{
			{"a change", func() { l.set("a", "1") }, false},
			{"a full disk", func() { l.disk.full.Store(true); appendOutdated(); l.disk.full.Store(false) }, false},
			{"a dropped batch", appendOutdated, true},
			{"a barrier and a control batch", func() { l.lead() }, true},
			{"another change", func() { l.set("a", "2") }, false},
			{"another dropped batch", appendOutdated, true},
			{"a transfer", l.Resign, false},
			{"a proposal to a follower", appendOutdated, false},
		} {
			step.do()
			if synctest.Wait(); failing.Load() != step.fails {
				t.Errorf("after %s, the task fails: %v", step.name, failing.Load())
			}
		}
	})
}
