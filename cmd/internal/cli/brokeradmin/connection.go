// Package brokeradmin connects a command to the brokers with the caller's own credentials, and has the commands for what only
// a broker can do. A controller only says where the brokers are.
//
//	connection.go    the flags, and the client
//	discovery.go     finds the brokers' listeners
//	hung.go          skips a broker that has just timed out
//	configs.go       reads and changes configs at a broker
//	loggers.go       yakt brokers log-level
//	certificates.go  yakt brokers reload-tls
package brokeradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/dialer"
)

// Connection has the flags of each command that talks to brokers.
type Connection struct {
	client.Flags
	Listener        string `xor:"brokers" placeholder:"NAME" help:"The brokers' listener (default: the first that has the protocol of --command-config, and answers)."`
	BootstrapServer string `xor:"brokers" placeholder:"HOST:PORT,…" help:"Addresses of brokers, to ask no controller."`
}

// ReadOnly returns the connection of a command that changes nothing; see client.Flags.ReadOnly.
func (c Connection) ReadOnly() Connection {
	c.Flags = c.Flags.ReadOnly()
	return c
}

// BrokerFlags returns the flags that a printed command needs to reach the same listener, in the form for shell.Command.
func (c Connection) BrokerFlags() []string {
	switch {
	case c.Listener != "":
		return []string{"--listener=" + c.Listener}
	case c.BootstrapServer != "":
		return []string{"--bootstrap-server=" + c.BootstrapServer}
	}
	return nil
}

// Cluster is a client of the brokers. Each of its requests ends by itself, so a broker that hangs delays a command, but does not
// use up the time of the others.
type Cluster struct {
	Kafka *kgo.Client
	Admin *kadm.Client
	// Down has the fenced brokers. Without a controller, only brokers of Kafka 4.0 or later name them.
	Down []int32
	// MayDescribe says that the caller has the permission Describe on the cluster.
	MayDescribe bool

	// addrs has the address of each unfenced broker.
	addrs   map[int32]string
	client  *client.Client
	timeout time.Duration
	hung    hungBrokers
}

// Open connects to the brokers. The caller closes the result.
func (c Connection) Open(ctx context.Context) (*Cluster, error) {
	return c.OpenWithTimeout(ctx, c.Timeout)
}

// OpenWithTimeout is Open with another limit than --timeout for each connection to a broker, and each of its responses.
func (c Connection) OpenWithTimeout(ctx context.Context, timeout time.Duration) (*Cluster, error) {
	found, err := c.discover(ctx)
	if err != nil {
		return nil, err
	}

	var failures []error
	for _, l := range found.listeners {
		cluster, err := found.open(ctx, l.addrs, timeout)
		if err == nil {
			return cluster, nil
		}
		failures = append(failures, fmt.Errorf("cannot use the brokers at %s: %w", cmp.Or(l.name, cli.List(l.addrs)), err))
	}
	if c.BootstrapServer == "" {
		failures = append(failures, errors.New("to choose other addresses, add --listener NAME or --bootstrap-server HOST:PORT"))
	}
	return nil, errors.Join(failures...)
}

// Close closes all connections.
func (c *Cluster) Close() { c.Kafka.Close() }

const (
	// retries rides out an election, in about two seconds.
	retries = 3
	// offsetFetchWithNames is the last version of that request whose response names the topics. Ids would have to be looked up
	// at any broker, and if that one hung, the offsets of all groups would be unknown.
	offsetFetchWithNames = 9
	// minTimeout and maxTimeout keep the timeout of a request within what franz-go accepts.
	minTimeout, maxTimeout = time.Second, 15 * time.Minute
)

// open connects to some addresses of one listener, and checks that the expected cluster answers there.
func (d discovery) open(ctx context.Context, addrs []string, timeout time.Duration) (*Cluster, error) {
	c := &Cluster{client: d.client, timeout: min(max(timeout, minTimeout), maxTimeout), addrs: map[int32]string{}}

	c.hung.timeout = c.timeout
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), offsetFetchWithNames)

	var err error
	c.Kafka, err = kgo.NewClient(
		kgo.SeedBrokers(addrs...), kgo.ClientID(dialer.ClientID), kgo.Dialer(c.dial), kgo.WithHooks(&c.hung), kgo.DisableClientMetrics(),
		kgo.RequestTimeoutOverhead(c.timeout), kgo.RequestRetries(retries), kgo.MaxVersions(versions),
		kgo.RetryTimeout(c.timeout*3/2), // After one timeout, a request that any broker can answer goes to the next.
	)
	if err != nil {
		return nil, err
	}
	c.Admin = kadm.NewClient(c.Kafka)
	c.Admin.SetTimeoutMillis(int32(c.timeout.Milliseconds()))

	described, err := c.describeAtAnySeed(ctx)
	// An advertised address such as localhost:9092 may lead to another cluster from here, which the command would then change.
	if err == nil && d.clusterID != "" && described.ClusterID != d.clusterID {
		err = fmt.Errorf("they belong to the cluster %q, but the controller to %q", described.ClusterID, d.clusterID)
	}
	if err != nil {
		c.Close()
		return nil, err
	}

	c.MayDescribe = slices.Contains(kadm.DecodeACLOperations(described.ClusterAuthorizedOperations), kadm.OpDescribe)
	c.Down = slices.Clone(d.down)
	for _, b := range described.Brokers {
		if !b.IsFenced {
			c.addrs[b.NodeID] = joinAddr(b.Host, int(b.Port))
		} else if !slices.Contains(c.Down, b.NodeID) {
			c.Down = append(c.Down, b.NodeID)
		}
	}
	return c, nil
}

// describeAtAnySeed asks one address after the other, until a broker answers.
func (c *Cluster) describeAtAnySeed(ctx context.Context) (described *kmsg.DescribeClusterResponse, err error) {
	for _, seed := range c.Kafka.SeedBrokers() {
		described, err = newDescribeCluster().RequestWith(ctx, seed)
		if err == nil {
			return described, Refusal(described.ErrorCode, described.ErrorMessage)
		}
		if errors.Is(err, client.ErrMismatch) { // The other brokers would only log the same failed login.
			break
		}
	}
	return nil, err
}

// dial replaces the dialer of franz-go, so that TLS, the check of the host and the login are those of all other commands. Whatever
// address a broker advertises, it gets no weaker protocol than the client's file names.
func (c *Cluster) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	if err := c.hung.check(addr); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()

	conn, err := c.client.DialBroker(ctx, addr)
	c.hung.record(addr, err)
	return conn, err
}

// Broker returns the sender of requests to one broker. It retries after a broken connection.
func (c *Cluster) Broker(id int32) kmsg.Requestor { return retrying{c.Kafka.Broker(int(id))} }

type retrying struct{ broker *kgo.Broker }

func (r retrying) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return r.broker.RetriableRequest(ctx, req)
}

// Refusal returns the error for a code in a response, with the broker's explanation if it has given one. It is nil for success.
func Refusal(code int16, message *string) error {
	err := kerr.TypedErrorForCode(code)
	switch {
	case err == nil:
		return nil
	case message == nil || *message == "":
		return err
	}
	return refusal{err, *message}
}

// refusal replaces Kafka's general description of an error.
type refusal struct {
	kind    *kerr.Error
	message string
}

func (r refusal) Error() string { return r.kind.Message + ": " + r.message }
func (r refusal) Unwrap() error { return r.kind }

func joinAddr(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
