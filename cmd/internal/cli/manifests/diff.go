package manifests

// This file has `yakt diff`, and the result that it shares with `yakt apply`.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/manifest"
	"yakt/httpapi/api"
	"yakt/records/text/escape"
)

const diffPath = "/v1/diff"

// exitDrift is the exit code if the cluster differs from the files. A crash of a Go program has the code 2.
const exitDrift = 3

// Diff shows what an apply would change.
type Diff struct {
	client.Flags
	Files
	Save *string `placeholder:"FILE" help:"Also write the diff to a file as JSON, for the flag --plan of apply."`
}

// Help implements kong.HelpProvider.
func (*Diff) Help() string {
	return "The exit code is 0 if the cluster is as the files say, 3 if it differs, and 1 if the files are refused or the command fails."
}

// Run implements cli.Command.
func (c *Diff) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	saveTo, err := optional("--save", c.Save)
	if err != nil {
		return nil, err
	}
	j, err := c.load(c.ReadOnly())
	if err != nil {
		return nil, err
	}
	diff, err := j.preview(ctx, diffPath)
	if err != nil {
		return nil, err
	}

	if err := errors.Join(diff.refusal(), diff.save(saveTo)); err != nil {
		return diff, err
	}
	if len(diff.Changes) > 0 {
		return diff, cli.Exit{Code: exitDrift}
	}
	return diff, nil
}

// result is a diff with what only the command knows.
type result struct {
	api.Diff
	// Refusals replaces the field of the diff.
	Refusals []refusal `json:"refusals"`
	// Skipped counts the objects that were not read, by their kind.
	Skipped map[string]int `json:"skipped"`
	// Progress is the state of the goals after --wait.
	Progress cli.Result `json:"progress,omitempty"`

	// isEmpty says that the input lists no object.
	isEmpty bool
	// full turns off the limits on the length of the text.
	full bool
}

// A refusal has no position if its object is not listed.
type refusal struct {
	api.ObjectRefusal
	manifest.Position
}

func (j *job) resultOf(diff api.Diff) *result {
	r := &result{Diff: diff, Refusals: []refusal{}, Skipped: j.input.Skipped, isEmpty: isEmpty(j.input.Objects), full: j.full}

	for _, refused := range diff.Refusals {
		at, _ := j.input.PositionOf(refused.ObjectName)
		if _, hasPassword := j.passwords[refused.Name]; refused.Error == kerr.UnacceptableCredential.Message && !hasPassword {
			refused.Detail += " The flags for that are --password-file USER=FILE and --password-env USER=VARIABLE."
		}
		r.Refusals = append(r.Refusals, refusal{refused, at})
	}
	for _, user := range slices.Sorted(maps.Keys(j.input.MissingSecrets)) {
		if _, hasPassword := j.passwords[user]; !hasPassword {
			r.Notes = append(r.Notes, api.ObjectNote{
				ObjectName: api.ObjectName{Kind: api.KindUser, Name: user},
				Message:    fmt.Sprintf("the Secret %q is not in the input, so its password is neither compared nor set", j.input.MissingSecrets[user]),
			})
		}
	}
	return r
}

// refusal returns an error with a line for each refused object, or nil.
func (r *result) refusal() error {
	var lines []error
	for _, refused := range r.Refusals {
		line := subject(refused.ObjectName) + ": " + refused.Detail
		if refused.File != "" {
			line = refused.Position.String() + ": " + line
		}
		lines = append(lines, errors.New(escape.Text(line)))
	}
	return errors.Join(lines...)
}

// save writes the result to a file, unless the name is empty. It also writes a refused one, so that no earlier plan stays there.
func (r *result) save(name string) error {
	if name == "" {
		return nil
	}
	var encoded bytes.Buffer
	if err := cli.WriteJSON(&encoded, r, "  "); err != nil {
		return err
	}
	if err := os.WriteFile(name, encoded.Bytes(), 0o666); err != nil {
		return fmt.Errorf("--save: %w", err)
	}
	return nil
}
