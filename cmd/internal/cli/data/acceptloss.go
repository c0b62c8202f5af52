package data

// This file has `yakt accept-loss`, the last resort if brokers have newer metadata than the controllers. It fetches the
// controllers' log as a backup does, and compares the two on this machine.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/datadir/sources"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/observe/progress"
	"yakt/httpapi/api"
)

// AcceptLoss lets the cluster go on without the metadata that only brokers have. Without --yes it only shows the cost.
type AcceptLoss struct {
	Sources []string `arg:"" optional:"" name:"source" help:"The newer logs, to list what is lost: brokers' log directories, backups, or directories of stopped controllers."`
	Yes     bool     `help:"Accept the loss. Otherwise only print its cost."`
	client.Flags
	cli.Format
	cli.DryRunFlag
}

// Help implements kong.HelpProvider.
func (*AcceptLoss) Help() string {
	return "This is the last resort, and can lose messages. To keep the newer metadata instead, pass the same sources to `yakt restore`."
}

// controllersName stands for the running controllers among the sources.
const controllersName = "the controllers"

// Run implements cli.Command.
func (c *AcceptLoss) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	cluster, err := c.HTTPClient()
	if err != nil {
		return nil, err
	}
	cluster.ReadFromLeader = true

	var result lossReview
	if err := cluster.Change(ctx, "GET", "/v1/loss", nil, &result.Loss); err != nil {
		return nil, err
	}
	// A source that cannot be compared must stop the command before the consent, which cannot be taken back.
	if len(c.Sources) > 0 {
		if err := result.addCosts(ctx, cluster, c.Sources, screen); err != nil {
			return nil, err
		}
	}

	if !c.Confirms(c.Yes) || !result.Open {
		return result, nil
	}
	if err := cluster.Change(ctx, "POST", "/v1/loss/accept", struct{}{}, &result.Loss); err != nil {
		return nil, err
	}
	return result, nil
}

// lossReview is the result of AcceptLoss.
type lossReview struct {
	api.Loss
	Sources []sourceSummary `json:"sources,omitempty"`
	// Costs has an entry for each of the newest sources that has records which the controllers lack.
	Costs []cost `json:"costs,omitempty"`
}

// addCosts compares some sources with the metadata of the running controllers.
func (r *lossReview) addCosts(ctx context.Context, cluster *client.Client, names []string, screen io.Writer) (err error) {
	// The copies have password hashes, so they must not stay behind.
	work, cleanUp, err := cli.ScratchDir("yakt-loss-")
	if err != nil {
		return err
	}
	defer func() { err = cleanUp(err) }()

	steps := progress.New(screen)
	all, err := sources.ReadAll(names, work, steps)
	if err != nil {
		return err
	}
	copyDir := filepath.Join(work, "controllers")
	if err := logcopy.Fetch(ctx, cluster, copyDir, screen); err != nil {
		return err
	}
	running, err := sources.ReadCopy(controllersName, copyDir, steps)
	if err != nil {
		return err
	}

	newest, err := sources.Unreplaced(all)
	if err := errors.Join(sources.CheckOneCluster(append([]*sources.Source{running}, all...)), err); err != nil {
		return err
	}
	compared := compare(all, newest, running)
	r.Sources, r.Costs = compared.Sources, compared.Costs
	return nil
}

func (r lossReview) Text(w io.Writer) {
	if len(r.Sources) > 0 {
		printSources(w, r.Sources)
		fmt.Fprintln(w)
	}
	for _, cost := range r.Costs {
		cli.Line(w, "To go on without the metadata in %s has this cost:", cost.InsteadOf)
		printRisks(w, cost.Risks)
		fmt.Fprintln(w)
	}

	switch {
	case r.Open:
		r.printUnknownCost(w)
		fmt.Fprintf(w, "To keep newer metadata, restore from the brokers' logs instead; see %s.\n", restoreGuide)
		fmt.Fprintln(w, "Nothing has changed. To accept the loss, add --yes.")
	case len(r.Ahead) > 0 || len(r.Awaited) > 0:
		r.printNextSteps(w)
	default:
		fmt.Fprintln(w, "No loss of metadata is open, so there is nothing to accept.")
	}
}

// printUnknownCost says what the sources do not show, so that a short list is not taken for a small loss.
func (r lossReview) printUnknownCost(w io.Writer) {
	isComplete := len(r.Costs) > 0 && !slices.ContainsFunc(r.Sources, func(s sourceSummary) bool { return s.Damage != "" })
	if len(r.Sources) > 0 && len(r.Costs) == 0 {
		fmt.Fprintln(w, "No source has a record that the controllers lack.")
	}
	if len(r.Ahead) > 0 {
		fmt.Fprintf(w, "These brokers have metadata that the controllers have lost: %s.\n", brokerList(r.Ahead))
	}
	if newest := r.Newest; newest != nil && !slices.ContainsFunc(r.Sources, r.reachesNewest) {
		isComplete = false
		fmt.Fprintf(w, "Broker %d has the newest log (epoch %d, end offset %d), which is not among the sources.\n",
			newest.BrokerID, newest.Epoch, newest.EndOffset)
	}
	if unseen := slices.DeleteFunc(slices.Clone(r.Awaited), r.isAmongSources); len(unseen) > 0 && r.Newest == nil {
		isComplete = false
		fmt.Fprintf(w, "These brokers have not followed since the loss, and may have newer metadata: %s.\n", brokerList(unseen))
	} else if len(unseen) > 0 {
		fmt.Fprintf(w, "These brokers have not followed since the loss; if one is down, its log may be newer still: %s.\n", brokerList(unseen))
	}

	if !isComplete {
		fmt.Fprint(w, `Without the newest log, this command cannot know which topics and partitions vanish, which replicas move back, which
messages older configs delete, and which permissions, passwords and tokens are valid again. To list that, pass the
broker's log directory, or the file that `+"`yakt backup FILE --dir DIR`"+` writes on its host.
`)
	}
	fmt.Fprintln(w)
}

// reachesNewest reports whether a source has the newest log that a broker has shown. The high epoch of a restore does not count.
func (r lossReview) reachesNewest(s sourceSummary) bool {
	return s.Epoch == r.Newest.Epoch && s.End >= r.Newest.EndOffset
}

func (r lossReview) isAmongSources(broker int32) bool {
	return slices.ContainsFunc(r.Sources, func(s sourceSummary) bool { return s.NodeID != nil && *s.NodeID == broker })
}

func (r lossReview) printNextSteps(w io.Writer) {
	if r.Accepted {
		fmt.Fprintln(w, "The loss is accepted.")
	}
	if len(r.Ahead) > 0 {
		fmt.Fprintf(w, `These brokers are ahead, and get no metadata while they have their log: %s.
1. Stop all of them together. Producers wait from the first stop until the last start.
2. On each, move %s, and nothing else, out of its log directory, and keep it.
3. Start them.
`, brokerList(r.Ahead), datadir.MetadataDir)
	}
	fmt.Fprintf(w, "`yakt status` names any other broker that turns out to be ahead. See %s.\n", acceptGuide)
}

func brokerList(ids []int32) string {
	var names []string
	for _, id := range ids {
		names = append(names, strconv.Itoa(int(id)))
	}
	return cli.List(names)
}
