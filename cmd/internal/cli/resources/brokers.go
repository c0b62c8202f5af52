package resources

// This file has `yakt brokers`.

import (
	"context"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/controller/query"
	"yakt/httpapi"
)

// Brokers lists the registered brokers.
type Brokers struct {
	client.Flags
	cli.Format
}

// Help implements kong.HelpProvider.
func (*Brokers) Help() string {
	return "STATE shows the registration, such as fenced, or that a fenced broker is starting. " +
		"`yakt status` shows whether the broker is healthy."
}

// Run implements cli.Command.
func (c *Brokers) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	all, err := readPages(ctx, c.Flags, "/v1/brokers", "")
	if err != nil {
		return nil, err
	}

	list := brokerList{Brokers: all.Brokers, servers: all.servers}
	if slices.ContainsFunc(all.Brokers, func(b object[broker]) bool { return b.fields.State == "fenced" }) {
		list.starting = c.startingBrokers(ctx)
	}
	return list, nil
}

// startingBrokers returns the brokers that the cluster's health calls starting, which no registration shows. The list of
// brokers is useful without that, so the result is empty after an error.
func (c *Brokers) startingBrokers(ctx context.Context) map[int32]bool {
	cluster, err := c.Flags.ReadOnly().HTTPClient()
	if err != nil {
		return nil
	}
	var health httpapi.Health
	if err := cluster.ChangeOnce(ctx, "GET", "/v1/health", nil, &health); err != nil {
		return nil
	}

	starting := map[int32]bool{}
	for _, b := range health.Brokers {
		starting[b.ID] = b.Reason == query.Starting
	}
	return starting
}

// broker is an entry of GET /v1/brokers.
type broker struct {
	BrokerID    int32
	State       string
	Rack        string
	NumReplicas int
	NumLeaders  int
	Endpoints   []struct {
		Name string
		Host string
		Port int
	}
}

// brokerList is the result of Brokers.
type brokerList struct {
	Brokers []object[broker] `json:"brokers"`
	servers []string
	// starting has the brokers that the table shows as starting. The JSON keeps the state of their registration.
	starting map[int32]bool
}

func (l brokerList) Text(w io.Writer) {
	if len(l.Brokers) == 0 {
		printEmpty(w, "brokers", l.servers)
		return
	}

	table := newTable(w)
	cli.Line(table, "ID\tSTATE\tRACK\tREPLICAS\tLEADERS\tLISTENERS")
	for _, entry := range l.Brokers {
		b := entry.fields
		if l.starting[b.BrokerID] {
			b.State = "starting"
		}
		cli.Line(table, "%d\t%s\t%s\t%d\t%d\t%s", b.BrokerID, b.State, orDash(b.Rack), b.NumReplicas, b.NumLeaders, b.listeners())
	}
	table.Flush()
}

// listeners returns the broker's listeners in the form of advertised.listeners.
func (b broker) listeners() string {
	var listeners []string
	for _, e := range b.Endpoints {
		listeners = append(listeners, e.Name+"://"+net.JoinHostPort(e.Host, strconv.Itoa(e.Port)))
	}
	return orDash(strings.Join(listeners, ","))
}
