package resources

// This file has `yakt brokers`.

import (
	"context"
	"io"
	"net"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
)

// Brokers lists the registered brokers.
type Brokers struct {
	client.Flags
	cli.Format
}

// Help implements kong.HelpProvider.
func (*Brokers) Help() string {
	return "STATE shows the registration, such as fenced. `yakt status` shows whether the broker is healthy."
}

// Run implements cli.Command.
func (c *Brokers) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	all, err := readPages(ctx, c.Flags, "/v1/brokers", "")
	if err != nil {
		return nil, err
	}
	return brokerList{Brokers: all.Brokers, servers: all.servers}, nil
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
