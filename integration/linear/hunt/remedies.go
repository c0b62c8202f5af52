//go:build linux

package hunt

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// statusInterval is how often the operator looks at `yakt status` while the cluster is not whole.
	statusInterval = 2 * time.Second
	// maxRemedies is how often the operator acts on it. The worst round needs a remedy for each server.
	maxRemedies = 8
)

// errRemedied interrupts a wait after the operator has acted.
var errRemedied = errors.New("the operator has followed a remedy")

// makeWhole follows the remedies of `yakt status` until the cluster is whole. A remedy may stop a server
// that has met a demand, so all demands apply anew after each one.
func (r *round) makeWhole() error {
	nextLook := r.now() + statusInterval
	look := func() error {
		if r.now() < nextLook {
			return nil
		}
		before := r.remedies
		err := r.followRemedies()
		nextLook = r.now() + statusInterval
		if err == nil && r.remedies > before {
			return errRemedied
		}
		return err
	}

	for range maxRemedies {
		if err := r.settle(recoveryLimit, look); !errors.Is(err, errRemedied) {
			return err
		}
	}
	return recovers.broken("after %d remedies, `yakt status` still says %s", maxRemedies, r.lastCodes)
}

// recordRemedy records that the operator acts.
func (r *round) recordRemedy(format string, args ...any) {
	r.remedies++
	r.logEvent("the remedy is to "+format, args...)
}

// followRemedies runs `yakt status` at a controller, and does the steps that it prints.
func (r *round) followRemedies() error {
	// Otherwise a remedy would hide a crash or a wrong quarantine.
	if err := r.checkServers(); err != nil {
		return err
	}

	up := running(r.controllers)
	if r.Apache || len(up) == 0 {
		r.revive() // There is nobody to ask.
		return nil
	}
	return r.followRemediesAt(pick(r.rand, up))
}

// followRemediesAt is followRemedies at a certain controller.
func (r *round) followRemediesAt(at *machine) error {
	status, err := r.status(at)
	if err != nil {
		r.logEvent("%v", err)
		return nil
	}

	if codes := status.codes(); codes != r.lastCodes {
		r.logEvent("`yakt status` at %v says %s: %s", at, status.Verdict, codes)
		r.lastCodes = codes
	}
	for _, found := range status.Checks {
		for _, step := range found.Steps {
			if step.Action == "recover-quorum" {
				return r.recoverAsAdvised() // The rest of this status describes the old quorum.
			}
			if err := r.followStep(step); err != nil {
				return err
			}
		}
		r.confirmMove(found.Remedy)
	}
	return nil
}

// followStep does one step of a remedy. Most actions ask the operator to wait or to repair something,
// and need nothing once the faults have ended. Others have a condition, such as "if the node has
// moved", and the operator acts only if it is true. So a cluster that needs such a step without
// its cause never becomes whole, which is a finding.
func (r *round) followStep(step remedyStep) error {
	named := slices.DeleteFunc(r.servers(), func(m *machine) bool { return !slices.Contains(step.IDs, m.id) })
	switch step.Action {
	case "start":
		r.startStopped(named)
	case "set-aside":
		return r.replaceDirectories(named)
	case "replace-directory":
		r.replaceOtherDirectories(named)
	case "restore-metadata", "return-metadata", "accept-loss":
		// The clients have gone on since the loss, so a second restore would lose changes of the ledger.
		r.recordRemedy("accept the loss of metadata")
		r.yaktRemotely("accept-loss", "--yes") // After a failure, the status asks again.
	case "reset-metadata":
		r.resetMetadata(named)
	}
	return nil
}

func (r *round) startStopped(servers []*machine) {
	for _, m := range servers {
		if !m.runs() {
			r.recordRemedy("start %v", m)
			r.start(m)
		}
	}
}

// replaceDirectories starts controllers that are set aside with empty directories.
func (r *round) replaceDirectories(controllers []*machine) error {
	for _, m := range controllers {
		if m.mayBeSetAside {
			r.recordRemedy("start %v with an empty directory", m)
			m.stop()
			r.startEmpty(m)
		} else if !r.some(rivals) { // There, the status may still describe the previous directory.
			return healthyVotersStay.broken("`yakt status` says that %v is set aside", m)
		}
	}
	return nil
}

// resetMetadata lets brokers give up metadata that a restore or a recovery has lost. They stop
// together, as docs/recover/disasters.md says.
func (r *round) resetMetadata(brokers []*machine) {
	// A broker that has started since cannot know lost metadata.
	brokers = slices.DeleteFunc(brokers, func(m *machine) bool { return m.startedAt > r.rebuiltAt })
	killTogether(brokers)
	for _, m := range brokers {
		r.recordRemedy("delete the metadata of %v", m)
		r.must(os.RemoveAll(filepath.Join(m.data(), "__cluster_metadata-0")))
		r.start(m)
	}
}

// addCommand finds the command that a remedy gives for a controller that has moved.
var addCommand = regexp.MustCompile("`yakt (quorum add [0-9]+/[a-z0-9.]+:[0-9]+)[ `]")

// confirmMove runs that command as it is printed, if the operator has moved a controller.
func (r *round) confirmMove(remedy string) {
	match := addCommand.FindStringSubmatch(remedy)
	if match != nil && r.some(moves) {
		r.recordRemedy("confirm the move")
		r.yaktRemotely(strings.Fields(match[1])...) // After a failure, the status prints it again.
	}
}
