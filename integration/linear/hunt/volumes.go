//go:build linux

package hunt

// This file has the operations in which controllers return on older or empty volumes, and the remedies for those.

import (
	"fmt"
	"time"
)

// rejoinTime is how long the remedy lets a superseded directory take to rejoin by itself.
const rejoinTime = time.Minute

// returnToSupersededVolume gives a controller an empty volume, and its first one again once it votes with the second.
func (r *round) returnToSupersededVolume(m *machine) (finish func() error, err error) {
	r.must(m.takeSnapshot())
	if err := r.replaceDisks(m); err != nil {
		return nil, err
	}
	r.restart(m, func() { r.must(m.restore(m)) })
	return nil, nil
}

// rewindPastNewDisks puts a controller's volume back to a time before the others have got their present disks.
func (r *round) rewindPastNewDisks(m *machine) (finish func() error, err error) {
	m.snapshotAt = r.now()
	r.must(m.takeSnapshot())
	if err := r.replaceDisks(without(r.controllers, m)...); err != nil {
		return nil, err
	}
	r.rewind(m)
	return nil, nil
}

// replaceDisks restarts controllers on empty volumes, and waits after each until the cluster is whole.
func (r *round) replaceDisks(controllers ...*machine) error {
	for _, m := range controllers {
		if err := r.makeWhole(); err != nil {
			return err
		}
		r.logEvent("%v gets an empty volume", m)
		m.stop()
		r.startEmpty(m)
	}
	return r.makeWhole()
}

// emptyMajority restarts two controllers on empty volumes. The operator then only does what the third one advises.
func (r *round) emptyMajority(survivor *machine) (finish func() error, err error) {
	resume := r.ledger.pauseWriters()
	defer resume()
	if err := r.awaitLedgerAt(survivor); err != nil {
		return nil, err
	}

	emptied := without(r.controllers, survivor)
	killTogether(emptied)
	for _, m := range emptied {
		r.startEmpty(m)
	}
	r.survivor = survivor

	recovered := demand{recovers, func() error {
		if r.survivor != nil {
			return fmt.Errorf("`yakt status` advises no recovery, and says %s", r.lastCodes)
		}
		return nil
	}}
	return nil, r.awaitWhile(recoveryLimit, func() error { return r.followRemediesAt(survivor) }, recovered)
}

// recoverAsAdvised follows the remedy for a majority without directories. It can lose changes, so it is a finding
// if the status advises it in any other situation.
func (r *round) recoverAsAdvised() error {
	if r.survivor == nil {
		return nothingIsLost.broken("`yakt status` advises a recovery, although a majority has its directories")
	}

	r.recordRemedy("recover the quorum from %v", r.survivor)
	if err := r.recoverDirectory(r.survivor); err != nil {
		return err
	}
	r.survivor = nil
	r.startNewQuorum(r.controllers)
	return nil
}

// replaceOtherDirectories gives empty directories to controllers whose old ones have not rejoined in time. That needs
// no second fault: the leader compacts its log about twice a minute, and can then no longer verify an old directory.
func (r *round) replaceOtherDirectories(controllers []*machine) {
	for _, m := range controllers {
		if r.now()-m.startedAt > rejoinTime {
			r.recordRemedy("start %v with an empty directory", m)
			m.stop()
			r.startEmpty(m)
		}
	}
}
