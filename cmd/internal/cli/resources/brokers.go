package resources

// This file has `yakt brokers`.

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/brokeradmin"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/health"
)

// Brokers has the subcommands of `yakt brokers`.
type Brokers struct {
	List     ListBrokers       `cmd:"" default:"withargs" help:"List the registered brokers. This is the default."`
	Describe DescribeBroker    `cmd:"" help:"Show the state, disk usage and effective configs of a broker."`
	Configs  ShowBrokerConfigs `cmd:"" help:"Show the dynamic configs of one broker, or the defaults of all brokers."`
	Alter    AlterBrokers      `cmd:"" help:"Set or remove dynamic configs of one broker, or defaults of all brokers."`

	LogLevel  brokeradmin.LogLevel  `cmd:"" help:"Show, set or reset the levels of a broker's loggers."`
	ReloadTLS brokeradmin.ReloadTLS `cmd:"" name:"reload-tls" help:"Have brokers load their key stores and trust stores again."`

	ResumeQueries ResumeQueries `cmd:"" help:"Let the controller query a broker again after its disk has hung."`
}

// ListBrokers lists the registered brokers.
type ListBrokers struct {
	client.Flags
	cli.Format
	Sizes bool `help:"Show the size of all replicas on each broker (DISK)."`
}

// Help implements kong.HelpProvider.
func (*ListBrokers) Help() string {
	return "STATE shows the registration, such as fenced, or that a fenced broker is starting. " +
		"(disk-failed) marks a broker with a failed log directory, which `yakt disks` names. " +
		"MAINTENANCE shows whether it is draining, drained or demoted, with the policy unless an operator has done that. " +
		"`yakt status` shows whether the broker is healthy."
}

// Run implements cli.Command.
func (c *ListBrokers) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	brokers, err := readSizedList[api.BrokerSummary](ctx, cluster, "/v1/brokers", "brokers", url.Values{}, c.Sizes)
	if err != nil {
		return nil, err
	}

	result := brokerList{sizedList: brokers}
	if slices.ContainsFunc(brokers.fields(), func(b api.BrokerSummary) bool { return b.State == "fenced" }) {
		result.starting = startingBrokers(ctx, cluster)
	}
	return result, nil
}

// startingBrokers returns the brokers that the cluster's health calls starting, which no registration shows. The list of
// brokers is useful without that, so the result is empty after an error.
func startingBrokers(ctx context.Context, cluster *client.Client) map[int32]bool {
	var health health.Report
	if err := cluster.ChangeOnce(ctx, "GET", "/v1/health", nil, &health); err != nil {
		return nil
	}

	starting := map[int32]bool{}
	for _, b := range health.Brokers {
		starting[b.ID] = b.Reason == report.Starting
	}
	return starting
}

// brokerList is the result of ListBrokers.
type brokerList struct {
	sizedList[api.BrokerSummary]
	// starting has the brokers that the table shows as starting. The JSON keeps the state of their registration.
	starting map[int32]bool
}

func (l brokerList) Text(w io.Writer) {
	header := "ID\tSTATE\tRACK\tREPLICAS\tLEADERS\tLISTENERS\tMAINTENANCE"
	if l.origin != nil {
		header += "\tDISK"
	}

	l.printTable(w, "brokers", header, func(b api.BrokerSummary) []any {
		if l.starting[b.BrokerID] {
			b.State = "starting"
		}
		cells := []any{b.BrokerID, stateCell(b), rackCell(b), b.NumReplicas, b.NumLeaders, listenersCell(b), maintenanceCell(b)}
		if l.origin != nil {
			cells = append(cells, bytesCell(b.DiskBytes))
		}
		return cells
	})
	l.printOrigin(w)
}

// stateCell returns a cell such as fenced, active(dummy) or active(disk-failed).
func stateCell(b api.BrokerSummary) string {
	switch {
	case b.Dummy:
		return b.State + "(dummy)"
	case b.DiskFailed:
		return b.State + "(disk-failed)"
	}
	return b.State
}

// rackCell is empty for a broker without a rack.
func rackCell(b api.BrokerSummary) string { return *cmp.Or(b.Rack, new("")) }

// maintenanceCell returns a cell such as draining,demoted(demote.after). It is empty if the broker is neither.
func maintenanceCell(b api.BrokerSummary) string {
	var words []string
	add := func(word string, authors []string) {
		for _, author := range authors {
			if author == "operator" {
				words = append(words, word)
			} else {
				words = append(words, word+"("+author+")")
			}
		}
	}
	if b.NumReplicas > 0 {
		add("draining", b.DrainingBy)
	} else {
		add("drained", b.DrainingBy)
	}
	add("demoted", b.DemotedBy)
	return strings.Join(words, ",")
}

// listenersCell returns the broker's listeners in the form of advertised.listeners.
func listenersCell(b api.BrokerSummary) string {
	var listeners []string
	for _, e := range b.Endpoints {
		listeners = append(listeners, e.Name+"://"+net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
	}
	return orDash(strings.Join(listeners, ","))
}
