//go:build linux

package hunt

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/integration/harness"
)

// procedure is planned work of an operator, with the steps that docs/operate/quorum.md or docs/recover/disasters.md
// gives. It may leave the quorum in an unusual state, which the other fault of the round then meets.
// finish runs once that fault has ended, and leads back to the three usual controllers. It may be nil.
type procedure func(r *round, m *machine) (finish func() error, err error)

// operations are the kinds of planned work. The node that one hits is not sound until the operator
// has seen the cluster whole again, unless the operation is harmless.
var operations = []*kind{
	{name: "add-member", traits: atNewNode | yaktOnly, procedure: (*round).addJoiningMember},
	{name: "add-waiting-member", traits: atNewNode | yaktOnly, procedure: (*round).addWaitingMember},
	{name: "remove-member", traits: halts | yaktOnly, procedure: (*round).removeMember},
	{name: "move-member", traits: moves | yaktOnly, procedure: (*round).moveMember},
	{name: "wipe-member", traits: yaktOnly, procedure: (*round).wipeMember},

	{name: "superseded-volume", traits: stepwise | yaktOnly, procedure: (*round).returnToSupersededVolume},
	{name: "outdated-volume", traits: stepwise | yaktOnly, procedure: (*round).rewindPastNewDisks},
	{name: "emptied-majority", traits: rebuilds | yaktOnly, procedure: (*round).emptyMajority},

	{name: "backup", traits: atAll | harmless | routine | yaktOnly, procedure: (*round).backUp},
	{name: "restore", traits: rebuilds | yaktOnly, procedure: (*round).restoreOne},
	{name: "restore-everywhere", traits: rebuilds | rivals | atAll | yaktOnly, procedure: (*round).restoreAll},
	{name: "recover", traits: rebuilds | yaktOnly, procedure: (*round).recoverQuorum},
	upgradeFrom(harness.PreviousRelease()),
}

// insist repeats a command until it succeeds.
func (c *cluster) insist(command func() error) error {
	return c.await(recoveryLimit, demand{operationsSucceed, command})
}

// attempt runs a command that has to succeed, unless the round's other fault can be in its way.
func (r *round) attempt(command func() error) (succeeded bool, err error) {
	if !r.isDisturbed() {
		err := r.insist(command)
		return err == nil, err
	}
	r.tally.skip("a command ran during a fault that may stop it", operationsSucceed)
	return command() == nil, nil
}

// startEmpty starts a controller with an empty directory and -e.
func (c *cluster) startEmpty(m *machine) {
	c.must(os.RemoveAll(m.data()))
	m.joins = true
	m.mayBeSetAside = false
	c.start(m)
}

// addJoiningMember starts a fourth controller, which joins by itself.
func (r *round) addJoiningMember(m *machine) (finish func() error, err error) {
	r.enlist(m)
	return func() error { return r.retire(m) }, nil
}

// addWaitingMember starts a fourth controller with --wait, and adds it with a command.
func (r *round) addWaitingMember(m *machine) (finish func() error, err error) {
	m.waits = true
	r.enlist(m)

	add := func() error { return r.addToQuorum(m, r.listedAs(m)) }
	_, err = r.attempt(add)
	return func() error {
		if err := r.insist(add); err != nil {
			return err
		}
		return r.retire(m)
	}, err
}

func (r *round) enlist(m *machine) {
	r.controllers = append(slices.Clone(r.founders), m)
	m.absent.Store(false)
	r.startEmpty(m)
}

// retire waits until the fourth controller serves, and then removes and stops it.
func (r *round) retire(m *machine) error {
	if err := r.makeWhole(); err != nil {
		return err
	}
	if err := r.insist(func() error { return r.removeFromQuorum(m) }); err != nil {
		return err
	}
	m.stop()
	m.waits = false
	m.absent.Store(true)
	r.controllers = r.founders
	return nil
}

// removeMember leaves a quorum of two. In the end the node is added again, with the data that it had.
func (r *round) removeMember(m *machine) (finish func() error, err error) {
	removed, err := r.attempt(func() error { return r.removeFromQuorum(m) })
	if removed {
		m.stop()
	}
	return func() error {
		if !m.runs() {
			r.start(m)
		}
		// A command that has failed may still take effect, so first learn the outcome.
		if err := r.insist(func() error { return r.removeFromQuorum(m) }); err != nil {
			return err
		}
		return r.insist(func() error { return r.addToQuorum(m, r.listedAs(m)) })
	}, err
}

// moveMember restarts a controller at another port, and in the end at its usual one. If the quorum does
// not admit a move by itself, the operator learns that from `yakt status`.
func (r *round) moveMember(m *machine) (finish func() error, err error) {
	r.restart(m, func() { r.setPort(m, otherPort) })
	return func() error {
		if err := r.makeWhole(); err != nil {
			return err
		}
		r.restart(m, func() { r.setPort(m, usualPort) })
		return nil
	}, nil
}

// wipeMember replaces the disk of a controller that has crashed.
func (r *round) wipeMember(m *machine) (finish func() error, err error) {
	m.kill()
	r.startEmpty(m)
	return nil, nil
}

// backUp takes a backup, and checks that it has what was acknowledged before the round's faults.
func (r *round) backUp(*machine) (finish func() error, err error) {
	saved, err := r.attempt(r.saveBackup)
	if !saved {
		return nil, err
	}

	dir := filepath.Join(r.operatorDir, "rehearsal")
	defer os.RemoveAll(dir)
	if err := r.restoreBackup(r.founders[0], dir); err != nil {
		return nil, err
	}
	dump, err := r.yakt("dump", dir)
	if err != nil {
		return nil, operationsSucceed.broken("`yakt dump` of a restored backup fails: %v", err)
	}

	wanted := r.lastCalmChange
	if !strings.Contains(string(dump), wanted.page) || !strings.Contains(string(dump), wanted.line) {
		return nil, nothingIsLost.broken("a backup lacks %v", wanted)
	}
	return nil, nil
}

func (c *cluster) backupFile() string { return filepath.Join(c.operatorDir, "metadata.backup") }

// saveBackup fails unless a leader has confirmed the backup, because only that promises all acknowledged changes.
func (c *cluster) saveBackup() error {
	flags := c.connectionFlags(c.addressList(c.controllers))
	out, err := c.yakt(append([]string{"backup", c.backupFile(), "--json"}, flags...)...)
	if err == nil && strings.Contains(string(out), `"unconfirmed":`) {
		err = fmt.Errorf("it is unconfirmed: %s", oneLine(string(out)))
	}
	if err != nil {
		c.logEvent("`yakt backup` fails: %v", err)
		return fmt.Errorf("`yakt backup` fails: %w", err)
	}
	c.logEvent("the operator has run `yakt backup`")
	return nil
}

// restoreBackup writes the data directory of a controller from the latest backup, or from a newer one of other sources.
func (c *cluster) restoreBackup(m *machine, dir string, otherSources ...string) error {
	c.must(os.RemoveAll(dir))
	flags := []string{"-d", dir, "-i", fmt.Sprint(m.id), "-a", c.listedAs(m), "--yes"}
	_, err := c.yakt(slices.Concat([]string{"restore", c.backupFile()}, otherSources, flags)...)
	if err != nil {
		return operationsSucceed.broken("`yakt restore` for %v fails: %v", m, err)
	}
	return nil
}

func (r *round) restoreOne(m *machine) (finish func() error, err error) {
	return nil, r.startFromBackup([]*machine{m})
}

// restoreAll makes a mistake that the manual foresees: all but one of the nodes are then set aside.
func (r *round) restoreAll(*machine) (finish func() error, err error) {
	for _, m := range r.controllers {
		m.mayBeSetAside = true
	}
	return nil, r.startFromBackup(r.controllers)
}

// startFromBackup loses the directories of all controllers, and restores some of them from a backup.
// The writers pause, so the backup has the whole ledger. Half of the operators add the logs of the running brokers.
func (r *round) startFromBackup(restored []*machine) error {
	resume := r.ledger.pauseWriters()
	defer resume()

	if err := r.insist(r.saveBackup); err != nil {
		return err
	}
	if err := r.outdateBackup(); err != nil {
		return err
	}

	killTogether(r.controllers)
	var brokerLogs []string
	if r.rand.IntN(2) == 0 {
		for _, broker := range running(r.brokers) {
			brokerLogs = append(brokerLogs, broker.data())
		}
	}
	for _, m := range restored {
		if err := r.restoreBackup(m, m.data(), brokerLogs...); err != nil {
			return err
		}
	}
	r.startNewQuorum(restored)
	return nil
}

// outdateBackup creates a topic outside the ledger, so that brokers know metadata which will be lost.
func (r *round) outdateBackup() error {
	name := fmt.Sprint("after-backup-", r.now().Milliseconds())
	return r.await(waitTimeout, demand{changesSucceed, func() error { return r.createTopic(name) }})
}

// recoverQuorum loses the directories of two controllers, and continues from that of the third. The
// writers pause until the survivor has the whole ledger.
func (r *round) recoverQuorum(survivor *machine) (finish func() error, err error) {
	resume := r.ledger.pauseWriters()
	defer resume()

	if err := r.awaitLedgerAt(survivor); err != nil {
		return nil, err
	}
	if err := r.recoverDirectory(survivor); err != nil {
		return nil, err
	}
	r.startNewQuorum([]*machine{survivor})
	return nil, nil
}

// awaitLedgerAt waits until a controller has all acknowledged changes. The writers must pause.
func (r *round) awaitLedgerAt(m *machine) error {
	paused := r.now()
	return r.await(waitTimeout, demand{soundNodesFollow, func() error { return r.follows(m, paused) }})
}

// recoverDirectory ends all controllers, and makes one of them the only voter.
func (r *round) recoverDirectory(survivor *machine) error {
	killTogether(r.controllers)
	if _, err := r.yakt("quorum", "recover", survivor.data(), "--yes"); err != nil {
		return operationsSucceed.broken("`yakt quorum recover` for %v fails: %v", survivor, err)
	}
	return nil
}

// startNewQuorum starts some controllers as usual, and the others with empty directories.
func (r *round) startNewQuorum(withData []*machine) {
	r.rebuiltAt = r.now()
	for _, m := range withData {
		r.start(m)
	}
	for _, m := range without(r.controllers, withData...) {
		r.startEmpty(m)
	}
}

// upgradeFrom returns an upgrade of a cluster that the release has started.
func upgradeFrom(commit string) *kind {
	return &kind{
		name:      "upgrade-from-" + commit,
		traits:    upgrades | harmless | atAll | yaktOnly,
		release:   commit,
		procedure: (*round).upgrade,
	}
}

// upgrade upgrades one or two controllers now, and the others after the round's fault.
func (r *round) upgrade(*machine) (finish func() error, err error) {
	early := 1 + r.rand.IntN(2)
	finish = func() error { return r.upgradeNodes(len(r.controllers) - early) }
	return finish, r.upgradeNodes(early)
}

// upgradeNodes restarts some more controllers with the new program, the active one last.
func (r *round) upgradeNodes(count int) error {
	for range count {
		outdated := slices.DeleteFunc(slices.Clone(r.controllers), r.isUpToDate)
		m := outdated[0]
		if m == r.leader() {
			m = outdated[len(outdated)-1]
		}

		if err := r.insist(func() error { return r.commandSaysYes(m) }); err != nil {
			return err
		}
		r.logEvent("the operator upgrades %v", m)
		r.restart(m, func() { m.program = r.Programs.Yakt })
		if err := r.insist(func() error { return r.commandSaysOK(m) }); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) isUpToDate(m *machine) bool { return m.program == c.Programs.Yakt }
