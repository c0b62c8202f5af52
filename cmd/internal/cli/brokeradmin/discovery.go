package brokeradmin

// This file finds the addresses of the brokers, at a controller or in --bootstrap-server.

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
)

// forbidden is the HTTP status of a missing permission.
const forbidden = 403

var errNoBroker = errors.New("no real broker is running, and dummy brokers have no groups, loggers or certificates; see `yakt brokers`")

// discovery is what a command knows before it connects to a broker.
type discovery struct {
	client *client.Client
	// listeners are tried in this order.
	listeners []listener
	// clusterID and down, which has the fenced brokers, come from the controller. They are empty without one.
	clusterID string
	down      []int32
}

// listener has the addresses of the running brokers under one name. The name is empty if it is unknown.
type listener struct {
	name  string
	addrs []string
}

func (c Connection) discover(ctx context.Context) (d discovery, err error) {
	if c.BootstrapServer != "" {
		return c.discoverInFlag()
	}

	if d.client, err = c.HTTPClient(); err != nil {
		return d, err
	}
	protocol, err := d.client.BrokerProtocol()
	if err != nil {
		return d, err
	}
	forClients, err := d.describeCluster(ctx)
	if err != nil {
		return d, err
	}

	brokers, err := readBrokers(ctx, d.client)
	switch {
	case err == nil:
		d.listeners, err = chooseListeners(brokers, protocol, c.Listener)
		return d, err
	case client.Status(err) != forbidden:
		return d, err
	case c.Listener != "":
		return d, errors.New("--listener needs the permission Describe on the cluster; give the listener's address as --bootstrap-server")
	case len(forClients.addrs) == 0:
		return d, errNoBroker
	}
	d.listeners = []listener{forClients}
	return d, nil
}

// discoverInFlag is discover for --bootstrap-server.
func (c Connection) discoverInFlag() (d discovery, err error) {
	addrs := config.SplitList(c.BootstrapServer)
	if len(addrs) == 0 {
		return d, errors.New("--bootstrap-server has no address; give HOST:PORT")
	}
	for _, addr := range addrs {
		if _, _, err := config.SplitAddr(addr); err != nil {
			return d, fmt.Errorf("--bootstrap-server: %w", err)
		}
	}
	d.listeners = []listener{{addrs: addrs}}

	c.Server = addrs[0] // This keeps the client from looking for a controller.
	if d.client, err = c.HTTPClient(); err != nil {
		return d, err
	}
	_, err = d.client.BrokerProtocol()
	return d, err
}

func newDescribeCluster() *kmsg.DescribeClusterRequest {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.Version = 2 // the first with fenced brokers; only the client of the brokers negotiates
	req.IncludeClusterAuthorizedOperations = true
	req.IncludeFencedBrokers = true
	return req
}

// describeCluster gets from a controller what needs no permission: the cluster's id, the fenced brokers, and the addresses that
// it gives to Kafka's clients.
func (d *discovery) describeCluster(ctx context.Context) (forClients listener, _ error) {
	ctx, cancel := context.WithTimeout(ctx, d.client.Timeout)
	defer cancel()

	err := d.client.Ask(ctx, func(ctx context.Context, addr string) error {
		resp, err := d.client.Request(ctx, addr, newDescribeCluster())
		if err != nil {
			return err
		}
		described := resp.(*kmsg.DescribeClusterResponse)
		if err := Refusal(described.ErrorCode, described.ErrorMessage); err != nil {
			return fmt.Errorf("%s: %w", addr, err)
		}

		d.clusterID = described.ClusterID
		for _, b := range described.Brokers {
			if b.IsFenced {
				d.down = append(d.down, b.NodeID)
			} else {
				forClients.addrs = append(forClients.addrs, joinAddr(b.Host, int(b.Port)))
			}
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("%w\nto ask the brokers without a controller, add --bootstrap-server HOST:PORT", err)
	}
	return forClients, err
}

// readBrokers returns all registered brokers.
func readBrokers(ctx context.Context, controllers *client.Client) (brokers []api.BrokerSummary, _ error) {
	parameters := url.Values{}
	for {
		var page struct {
			Brokers []api.BrokerSummary `json:"brokers"`
			Next    string              `json:"next"`
		}
		if err := controllers.Change(ctx, "GET", "/v1/brokers?"+parameters.Encode(), nil, &page); err != nil {
			return nil, err
		}
		brokers = append(brokers, page.Brokers...)
		if page.Next == "" {
			return brokers, nil
		}
		parameters.Set("after", page.Next)
	}
}

// chooseListeners returns the listeners of the running brokers that have a security protocol, and the name unless that is empty.
func chooseListeners(brokers []api.BrokerSummary, protocol, name string) (chosen []listener, _ error) {
	var others []string
	for _, b := range brokers {
		if b.Dummy || b.State == "fenced" {
			continue
		}
		for _, e := range b.Endpoints {
			fits := e.SecurityProtocol == protocol && (name == "" || strings.EqualFold(e.Name, name))
			if !fits {
				others = append(others, e.Name+" ("+e.SecurityProtocol+")")
				continue
			}

			i := slices.IndexFunc(chosen, func(l listener) bool { return l.name == e.Name })
			if i < 0 {
				i = len(chosen)
				chosen = append(chosen, listener{name: e.Name})
			}
			chosen[i].addrs = append(chosen[i].addrs, joinAddr(e.Host, int(e.Port)))
		}
	}

	switch {
	case len(chosen) > 0:
		return chosen, nil
	case len(others) == 0:
		return nil, errNoBroker
	}
	slices.Sort(others)
	return nil, fmt.Errorf("no broker has a %s with this command's protocol %s, only %s; choose one of those with --command-config, "+
		"and add --bootstrap-server HOST:PORT if the controllers do not accept that file",
		strings.TrimSpace("listener "+name), protocol, cli.List(slices.Compact(others)))
}
