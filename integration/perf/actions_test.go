package perf

// This file runs and times one command, route, tool or request of BenchmarkOperations.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

// actionTimeout ends an action that hangs.
const actionTimeout = time.Minute

// An action is something that an operator or a script does with a cluster. Its String names it in the table.
type action interface {
	fmt.Stringer
	run(b *testing.B, c *mixedCluster) (cost, error)
}

// cost is what one action has taken.
type cost struct {
	wall time.Duration
	// clientCPU is that of the command or the tool. It is zero for a request.
	clientCPU time.Duration
	// serverCPU is that of all controllers and of Apache's broker, including their background work.
	serverCPU time.Duration
}

// timed measures a function.
func (c *cluster) timed(b *testing.B, f func() error) (cost, error) {
	cpu := c.cpuTime(b)
	began := time.Now()
	err := f()
	wall := time.Since(began)
	return cost{wall: wall, serverCPU: c.cpuTime(b) - cpu}, err
}

// timeProcess measures a program. It reads the output as a pipe would, and keeps only its beginning.
func (c *mixedCluster) timeProcess(b *testing.B, cmd *exec.Cmd) (cost, error) {
	ctx, cancel := context.WithTimeout(b.Context(), actionTimeout)
	defer cancel()
	var output beginning
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, &output, &output

	spent, err := c.timed(b, func() error { return harness.RunProcess(ctx, cmd) })
	if cmd.ProcessState != nil {
		spent.clientCPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	if err != nil {
		return spent, fmt.Errorf("%w: %s", err, output)
	}
	return spent, nil
}

// beginning keeps as much of an output as an error message needs.
type beginning []byte

func (kept *beginning) Write(text []byte) (int, error) {
	const limit = 2000
	*kept = append(*kept, text[:min(len(text), limit-len(*kept))]...)
	return len(text), nil
}

// command has the arguments of yakt. ACTIVE stands for the address of the active controller, and STANDBY_ID and STANDBY for
// the id and the address of another one.
type command string

func (c command) String() string { return "yakt " + string(c) }

// verdictCommands exit with 1 or 2 to report a verdict.
var verdictCommands = []string{"status", "why", "can-stop"}

func (c command) run(b *testing.B, cluster *mixedCluster) (cost, error) {
	standby := (slices.Index(cluster.Addrs, cluster.leader) + 1) % len(cluster.Addrs)
	placeholders := strings.NewReplacer("ACTIVE", cluster.leader, "STANDBY_ID", strconv.Itoa(standby+1), "STANDBY", cluster.Addrs[standby])
	args := strings.Fields(placeholders.Replace(string(c)))
	cmd := exec.Command(harness.Binary(b), args...)
	cmd.Env = append(cmd.Environ(), "YAKT_SERVER="+cluster.leader)

	spent, err := cluster.timeProcess(b, cmd)
	if code := cmd.ProcessState.ExitCode(); slices.Contains(verdictCommands, args[0]) && (code == 1 || code == 2) {
		return spent, nil
	}
	return spent, err
}

// tool has the name of one of Kafka's scripts, and its arguments. It connects to the broker.
type tool string

// toolClasses has the class behind each script.
var toolClasses = map[string]string{
	"kafka-acls":                "AclCommand",
	"kafka-cluster":             "ClusterTool",
	"kafka-configs":             "ConfigCommand",
	"kafka-features":            "FeatureCommand",
	"kafka-leader-election":     "LeaderElectionCommand",
	"kafka-log-dirs":            "LogDirsCommand",
	"kafka-metadata-quorum":     "MetadataQuorumCommand",
	"kafka-reassign-partitions": "reassign.ReassignPartitionsCommand",
	"kafka-topics":              "TopicCommand",
}

func (t tool) String() string { return string(t) }

func (t tool) run(b *testing.B, c *mixedCluster) (cost, error) {
	words := strings.Fields(string(t))
	script, args := words[0], words[1:]
	server := []string{"--bootstrap-server", c.reader.Addr}
	if script == "kafka-cluster" { // Only its subcommands have the flag.
		args = slices.Concat(args, server)
	} else {
		args = slices.Concat(server, args)
	}
	return c.timeProcess(b, apache.ToolCommand(b, "org.apache.kafka.tools."+toolClasses[script], args...))
}

// route has the method, the path and perhaps the body of an HTTP request, with spaces between them. It goes to the active
// controller, over an open connection.
type route string

func (r route) parts() (method, path, body string) {
	method, rest, _ := strings.Cut(string(r), " ")
	path, body, _ = strings.Cut(rest, " ")
	return method, path, body
}

func (r route) String() string {
	method, path, _ := r.parts()
	return method + " " + path
}

func (r route) run(b *testing.B, c *mixedCluster) (cost, error) {
	return c.timed(b, func() error { return r.send(c, io.Discard) })
}

// send copies the body of a successful response to a writer.
func (r route) send(c *mixedCluster, to io.Writer) error {
	method, path, body := r.parts()
	req, err := http.NewRequest(method, "http://"+c.leader+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := c.web.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode >= http.StatusMultipleChoices {
		problem, err := io.ReadAll(resp.Body)
		return errors.Join(fmt.Errorf("%s: %s", resp.Status, problem), err)
	}
	_, err = io.Copy(to, resp.Body)
	return err
}

// allPages is a route for a list, with a query string. It reads one page after the other.
type allPages route

func (p allPages) String() string { return route(p).String() + ", all pages" }

func (p allPages) run(b *testing.B, c *mixedCluster) (cost, error) {
	var page bytes.Buffer
	return c.timed(b, func() error {
		for next := route(p); ; {
			page.Reset()
			if err := next.send(c, &page); err != nil {
				return err
			}
			cursor, err := cursorOf(page.Bytes())
			if cursor == "" {
				return err
			}
			next = route(p) + route("&after="+url.QueryEscape(cursor))
		}
	})
}

// cursorOf returns the field "next" of a page. It decodes nothing else, since the response to a Kafka request is not
// decoded within its time either.
func cursorOf(page []byte) (cursor string, err error) {
	_, value, _ := bytes.Cut(page, []byte(`"next":`))
	err = json.NewDecoder(bytes.NewReader(value)).Decode(&cursor)
	return cursor, err
}

// kafkaRequest is sent over an open connection, in the highest version that both sides know.
type kafkaRequest struct {
	kmsg.Request
	isRead bool
}

// atBroker returns a read. Apache's broker answers it.
func atBroker(req kmsg.Request) kafkaRequest { return kafkaRequest{req, true} }

// atController returns a request for the active controller. That saves Apache the forwarding by a broker.
func atController(req kmsg.Request) kafkaRequest { return kafkaRequest{req, false} }

func (r kafkaRequest) String() string {
	if r.isRead {
		return kmsg.NameForKey(r.Key()) + " at a broker"
	}
	return kmsg.NameForKey(r.Key()) + " at the controller"
}

func (r kafkaRequest) run(b *testing.B, c *mixedCluster) (cost, error) {
	conn, err := c.connect(b.Context(), c.addr(r.isRead))
	if err != nil {
		return cost{}, err
	}
	r.SetVersion(min(r.MaxVersion(), conn.maxVersions[r.Key()]))

	var body []byte
	spent, err := c.timed(b, func() (err error) {
		body, err = conn.Exchange(r.Request)
		return err
	})
	if err != nil {
		c.disconnect()
		return spent, err
	}

	if r.Key() == kmsg.ApiVersions.Int16() {
		body = append([]byte{0}, body...) // Only this response has no tags in its header.
	}
	resp := r.ResponseKind()
	if err := harness.DecodeResponse(body, r.Request, resp); err != nil {
		return spent, err
	}
	return spent, firstErrorIn(reflect.ValueOf(resp).Elem())
}

// firstErrorIn returns the first error in a response, at any depth.
func firstErrorIn(part reflect.Value) error {
	switch {
	case part.Kind() == reflect.Struct:
		if code := part.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
			return kerr.ErrorForCode(int16(code.Int()))
		}
		return firstErrorAmong(part.NumField(), part.Field)
	case part.Kind() == reflect.Slice && part.Type().Elem().Kind() == reflect.Struct:
		return firstErrorAmong(part.Len(), part.Index)
	default:
		return nil
	}
}

func firstErrorAmong(parts int, partAt func(int) reflect.Value) error {
	for i := range parts {
		if err := firstErrorIn(partAt(i)); err != nil {
			return err
		}
	}
	return nil
}

// versionedConn is a connection with the server's highest version of each API.
type versionedConn struct {
	*harness.Conn
	maxVersions map[int16]int16
}

// connect returns the connection to an address, and opens it if necessary.
func (c *mixedCluster) connect(ctx context.Context, addr string) (*versionedConn, error) {
	if conn, isOpen := c.conns[addr]; isOpen {
		return conn, nil
	}
	opened, err := c.Login.Connect(ctx, addr, "perf")
	if err != nil {
		return nil, err
	}
	resp, err := opened.Request(&kmsg.ApiVersionsRequest{})
	if err != nil {
		return nil, errors.Join(err, opened.Close())
	}

	conn := &versionedConn{Conn: opened, maxVersions: map[int16]int16{}}
	for _, api := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		conn.maxVersions[api.ApiKey] = api.MaxVersion
	}
	c.conns[addr] = conn
	return conn, nil
}

func (c *mixedCluster) disconnect() {
	for _, conn := range c.conns {
		conn.Close()
	}
	clear(c.conns)
	c.web.CloseIdleConnections()
}

// registration registers the broker 150 at Apache's controller. Its request needs the cluster's id.
type registration struct{}

func (registration) String() string { return "BrokerRegistration at the controller" }

func (registration) run(b *testing.B, c *mixedCluster) (cost, error) {
	incarnation, dir := [16]byte{1}, [16]byte{2}
	return atController(harness.Registration(c.ClusterID, 150, "127.0.0.1:20150", incarnation, dir)).run(b, c)
}

// producerIDs lets the first broker ask for a block of producer ids. Its request needs the broker's epoch.
type producerIDs struct{}

func (producerIDs) String() string { return "AllocateProducerIDs at the controller" }

func (producerIDs) run(b *testing.B, c *mixedCluster) (cost, error) {
	return atController(&kmsg.AllocateProducerIDsRequest{BrokerID: c.brokers[0].ID, BrokerEpoch: c.brokers[0].Epoch()}).run(b, c)
}
