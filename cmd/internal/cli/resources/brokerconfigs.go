package resources

// This file has the commands that show and change the dynamic configs of one broker, or the defaults of all brokers.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/brokeradmin"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
)

const clusterConfigsPath = "/v1/cluster/configs"

// pathOfConfigs returns the path of the dynamic configs of one broker, or for nil that of the defaults of all brokers.
func pathOfConfigs(id *int32) string {
	if id == nil {
		return clusterConfigsPath
	}
	return fmt.Sprintf("/v1/brokers/%d/configs", *id)
}

// ownerOfConfigs is pathOfConfigs for a sentence.
func ownerOfConfigs(id *int32) string {
	if id == nil {
		return "all brokers"
	}
	return fmt.Sprintf("broker %d", *id)
}

// ShowBrokerConfigs shows dynamic configs.
type ShowBrokerConfigs struct {
	client.Flags
	cli.Format
	ID *int32 `arg:"" optional:"" name:"ID" help:"The id of a broker (default: show the defaults of all brokers)."`
}

// Run implements cli.Command.
func (c *ShowBrokerConfigs) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	result := configList{owner: ownerOfConfigs(c.ID)}
	if err := read(ctx, cluster, pathOfConfigs(c.ID), &result); err != nil {
		return nil, err
	}
	return result, nil
}

// configList is the result of ShowBrokerConfigs.
type configList struct {
	object[api.DynamicConfigs]
	owner string
}

func (l configList) Text(w io.Writer) {
	stored := l.fields.Configs
	if len(stored) == 0 {
		cli.Line(w, "No dynamic config is stored for %s.", l.owner)
		return
	}

	table := newTable(w)
	printRow(table, "KEY", "VALUE")
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		printRow(table, name, stored[name])
	}
	table.Flush()
}

// AlterBrokers changes dynamic configs.
type AlterBrokers struct {
	brokeradmin.Connection
	cli.Format
	Consent
	ID  *int32 `arg:"" optional:"" name:"ID" help:"The id of a broker."`
	All bool   `help:"Change the defaults of all brokers. A broker's own dynamic configs win over them."`
	ConfigFlags
}

// Help implements kong.HelpProvider.
func (*AlterBrokers) Help() string {
	return `A change that only a broker can validate, such as a thread count or a key store, goes through the brokers, and needs --yes. For example:

    yakt brokers alter --all --set message.max.bytes=2MiB`
}

// Run implements cli.Command.
func (c *AlterBrokers) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if c.All == (c.ID != nil) {
		return nil, errors.New("give either the id of a broker or --all")
	}
	edits, err := c.edits(image.ConfigBroker, "log.retention.ms=7d")
	if err != nil {
		return nil, err
	}
	if len(edits) == 0 {
		return nil, errors.New("no change is given; add --set KEY=VALUE or --delete KEY")
	}
	if c.BootstrapServer != "" {
		return c.alterAtBroker(ctx, edits, edits.names(), nil)
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}

	var stored api.DynamicConfigs
	if err := read(ctx, cluster, pathOfConfigs(c.ID), &stored); err != nil {
		return nil, err
	}
	ch := c.changeAtController(ctx, cluster, edits)
	ch.actions = edits.actions(image.ConfigBroker, ownerOfConfigs(c.ID), stored.Configs)
	result, err := c.carryOut(ch)
	if !needsBroker(err) {
		return result, err
	}

	// The controller still judges the other edits, so that none of them loses its preview by the company of a thread count.
	var unjudged []string
	others := configEdits{}
	for _, name := range edits.names() {
		if _, err := c.changeAtController(ctx, cluster, configEdits{name: edits[name]}).validate(); needsBroker(err) {
			unjudged = append(unjudged, name)
		} else {
			others[name] = edits[name]
		}
	}
	var preview response
	if len(others) > 0 {
		if preview, err = c.changeAtController(ctx, cluster, others).validate(); err != nil {
			return nil, err
		}
	}
	return c.alterAtBroker(ctx, edits, unjudged, preview.fields.Risks)
}

func (c *AlterBrokers) changeAtController(ctx context.Context, cluster *client.Client, edits configEdits) change {
	return requestChange(ctx, cluster, "PATCH", pathOfConfigs(c.ID), api.PatchConfigsRequest{Configs: anyValues(edits)})
}

// needsBroker reports whether the controller has refused a change because it cannot validate it.
func needsBroker(err error) bool {
	problem, isRefusal := errors.AsType[*client.Problem](err)
	return isRefusal && strings.Contains(problem.Detail, plan.OnlyBrokerCanCheck)
}

// alterAtBroker sends the edits through a broker. The controller has found some risks, but has not judged the configs in unjudged.
// Those need --yes, since a valid value can still lock clients out, or delete messages.
func (c *AlterBrokers) alterAtBroker(ctx context.Context, edits configEdits, unjudged []string, found []risks.Risk) (cli.Result, error) {
	brokers, err := c.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer brokers.Close()

	configs, err := brokers.DynamicConfigs(c.ID)
	if err != nil {
		return nil, err
	}
	stored, err := configs.Read(ctx)
	if err != nil {
		return nil, err
	}
	for name, value := range stored {
		stored[name] = query.PublicConfig(image.ConfigBroker, name, value)
	}

	risk := risks.Unchecked("the effect of "+cli.List(unjudged), "a broker checks only whether a value is valid")
	risk.NeedsConsent = true
	return c.carryOut(change{
		actions:  edits.actions(image.ConfigBroker, ownerOfConfigs(c.ID), stored),
		validate: func() (response, error) { return previewWith(append(found, risk)), configs.Validate(ctx, edits) },
		apply:    func() (response, error) { return response{}, configs.Apply(ctx, edits) },
	})
}
