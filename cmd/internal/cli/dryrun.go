package cli

// This file has --dry-run for the commands that show a preview unless they get --yes.

import "errors"

// DryRunFlag gives the flag --dry-run to each command that embeds it.
type DryRunFlag struct {
	DryRun bool `help:"Only show the preview, even with --yes."`
}

// Confirms reports whether a command may make its change, given its flag --yes.
func (f DryRunFlag) Confirms(yes bool) bool { return yes && !f.DryRun }

// CheckUndo refuses --dry-run with --undo. An undo needs no --yes, so it would take effect.
func (f DryRunFlag) CheckUndo(undo bool) error {
	if f.DryRun && undo {
		return errors.New("--undo has no preview, so nothing has changed; leave out --dry-run")
	}
	return nil
}
