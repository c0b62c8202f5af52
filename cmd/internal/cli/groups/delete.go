package groups

// This file has `yakt groups delete`.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/brokeradmin"
)

// Delete deletes groups.
type Delete struct {
	brokeradmin.Connection
	cli.Format
	Groups []string `arg:"" sep:"none" name:"GROUP" help:"The names of the groups."`
	Save   string   `placeholder:"FILE" help:"Save the offsets in this new file first, so that a reset can restore them."`
	Yes    bool     `help:"Delete the groups. Without it, the command only shows a preview."`
	cli.DryRunFlag
}

// Run implements cli.Command.
func (c *Delete) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if err := checkNewFile(c.Save); err != nil {
		return nil, err
	}
	r, err := open(ctx, c.Connection)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	names := slices.Compact(slices.Sorted(slices.Values(c.Groups)))
	groups, err := r.describe(ctx, names...)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		err = errors.Join(err, g.checkIdle())
	}
	if err != nil {
		return nil, err
	}
	covered, err := r.coverage(ctx)
	if err != nil {
		return nil, err
	}

	// An unknown lag does not prevent a deletion: the group may be stale just because its topic is gone.
	result := &deletion{Groups: groups, Deleted: []string{}, caveats: newCaveats(groups, covered.hidesTopics)}
	switch {
	case c.DryRun:
		return result, result.err()
	case !c.Yes:
		return result, errors.Join(errors.New("nothing has changed; add --yes to delete, and --save FILE to keep the offsets"), result.err())
	}
	if c.Save != "" {
		if err := saveOffsets(c.Save, offsetsOf(groups)); err != nil {
			return nil, fmt.Errorf("nothing has changed: %w", err)
		}
	}
	return result, c.delete(ctx, r, result)
}

// delete sends the request, and adds its outcome to the result.
func (c *Delete) delete(ctx context.Context, r reader, result *deletion) (failures error) {
	result.attempted = true
	responses, requestErr := r.Admin.DeleteGroups(ctx, namesOf(result.Groups)...)
	for _, g := range result.Groups {
		response, isAnswered := responses[g.Name]
		err := response.Err
		switch {
		case !isAnswered:
			err = fmt.Errorf("the outcome is unknown: %w", cmp.Or(errorOfBroker(requestErr, g.Coordinator), errNoAnswer))
		case errors.Is(err, kerr.GroupAuthorizationFailed):
			err = errors.New("you need the permission Delete on the group")
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("cannot delete the group %q: %w", g.Name, err))
			continue
		}

		result.Deleted = append(result.Deleted, g.Name)
		if c.Save != "" && len(g.Partitions) > 0 {
			create := "--create=" + consumerType // The first member turns such a group into a classic or a streams group.
			if g.Type == shareType {
				create = "--create=" + shareType
			}
			result.Notes = append(result.Notes, undoSentence(g.Name, c.Save, append(c.BrokerFlags(), create)...))
		}
	}
	return failures
}

// deletion is the result of Delete.
type deletion struct {
	// Groups has the state before the deletion.
	Groups  []*group `json:"groups"`
	Deleted []string `json:"deleted"`
	caveats

	attempted bool
}

func (d *deletion) Text(w io.Writer) {
	printGroups(w, d.Groups)
	if !d.attempted {
		cli.Line(w, "Not applied. A deleted group loses its offsets, so consumers that return to it skip messages or read them again.")
	}
	for _, name := range d.Deleted {
		cli.Line(w, "Deleted the group %q.", name)
	}
	d.printNotes(w)
}
