package perf

// This file measures how long a new controller needs to join a large cluster over a slow link.

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	founders    = 3
	joinTimeout = 10 * time.Minute
)

// The log lines of a snapshot.
var (
	snapshotTaken    = regexp.MustCompile(`took a snapshot" offset=(\d+) .*bytes=(\d+)`)
	snapshotSent     = regexp.MustCompile(`sending a snapshot`)
	snapshotRestored = regexp.MustCompile(`restored a snapshot`)
)

// BenchmarkJoin adds a controller to three that have a million partitions, and another one in each further run. It compares
// the time until that controller votes with the snapshot's time on the link, plus the time to load it.
// TCP may not fill a link that loses packets, so it also copies as many bytes over a plain connection.
func BenchmarkJoin(b *testing.B) {
	defaultToZones(b)
	sites := startSites(b, founders+*runsFlag)
	q, size := startMillion(b, sites)
	onLink := conditions.Link.TransmissionTime(size).Seconds()

	var joins, loads, copies, ofLink, ofCopy, transfers, megabytes figures
	for site := founders; site < sites.Len(); site++ {
		leader := q.Leader(b)
		leaderLog := q.Nodes[leader].Process().Output()
		logged := leaderLog.Len()

		joined := join(b, sites, q).Seconds()
		joins = append(joins, joined)
		transfers = append(transfers, float64(len(snapshotSent.FindAllString(leaderLog.Since(logged), -1))))
		megabytes = append(megabytes, float64(sites.Delivered(leader, site))/1e6)

		loaded := reload(b, q.Nodes[site]).Seconds()
		loads = append(loads, loaded)
		ofLink = append(ofLink, joined/(onLink+loaded))

		copied := copyBytes(b, sites, leader, site, size).Seconds()
		copies = append(copies, copied)
		ofCopy = append(ofCopy, joined/(copied+loaded))
	}

	fmt.Printf("\n| a snapshot of %s MB in %s | measured |\n", rounded(float64(size)/1e6), conditions.Name)
	fmt.Println("| --- | --- |")
	fmt.Printf("| until the new controller votes, s | %v |\n", joins)
	fmt.Printf("| the snapshot's bytes at the link's bandwidth, s | %v |\n", figures{onLink})
	fmt.Printf("| a plain TCP copy of as many bytes, s | %v |\n", copies)
	fmt.Printf("| a start that loads the snapshot from disk, s | %v |\n", loads)
	fmt.Printf("| times as long as the link and the load | %v |\n", ofLink)
	fmt.Printf("| times as long as the copy and the load | %v |\n", ofCopy)
	fmt.Printf("| transfers of a snapshot | %v |\n", transfers)
	fmt.Printf("| MB from the leader, with packet headers | %v |\n", megabytes)
}

// startMillion returns a quorum with default settings whose snapshot contains a million partitions, and the snapshot's size.
func startMillion(b *testing.B, sites *harness.Sites) (q *harness.Quorum, size int64) {
	setLinks := func(l harness.Link) {
		if err := sites.SetLinks(l); err != nil {
			b.Fatal(err)
		}
	}

	// Fast links shorten the set-up. A snapshot by age takes in the end of the log, which would otherwise be sent too.
	setLinks(harness.Link{})
	q = sites.StartQuorum(b, founders, harness.SteadyLeader, "metadata.log.max.snapshot.interval.ms=3000")
	registerBrokers(b, q.Nodes[q.Leader(b)])
	awaitSnapshots(b, q) // Until a node has two snapshots, it keeps its whole log, and would send that instead.
	createMillion(b, q.Nodes[q.Leader(b)])
	size = awaitSnapshots(b, q)

	for _, y := range q.Nodes {
		y.Kill()
		y.Configure(b)
	}
	setLinks(conditions.Link)
	q.StartAll(b)
	return q, size
}

// createMillion creates 10,000 topics with 100 partitions and three replicas.
func createMillion(b *testing.B, leader *harness.Yakt) {
	const partitions, inRequest = 100, 50
	topics := tier.BenchmarkSize(10_000, inRequest)
	conn, err := leader.Dial(b.Context(), "perf")
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()

	for first := 0; first < topics; first += inRequest {
		req := kmsg.NewPtrCreateTopicsRequest()
		for i := range inRequest {
			req.Topics = append(req.Topics, newTopic(fmt.Sprint("topic-", first+i), partitions))
		}
		if _, err := create(conn, req); err != nil {
			b.Fatal(err)
		}
	}
}

// awaitSnapshots waits until each node has a snapshot of all that is committed, and returns its size.
func awaitSnapshots(b *testing.B, q *harness.Quorum) (size int64) {
	committed, err := q.Describe(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	for _, y := range q.Nodes {
		size = awaitSnapshot(b, y, committed.HighWatermark)
	}
	return size
}

// awaitSnapshot waits until a node has a snapshot that reaches an offset, and returns its size.
func awaitSnapshot(b *testing.B, y *harness.Yakt, offset int64) (size int64) {
	awaitLog(b, y, func(log string) bool {
		for _, match := range snapshotTaken.FindAllStringSubmatch(log, -1) {
			end, _ := strconv.ParseInt(match[1], 10, 64)
			size, _ = strconv.ParseInt(match[2], 10, 64)
			if end >= offset {
				return true
			}
		}
		return false
	})
	return size
}

func awaitLog(b *testing.B, y *harness.Yakt, enough func(log string) bool) {
	ctx, cancel := context.WithTimeout(b.Context(), joinTimeout)
	defer cancel()
	if err := y.Process().Output().WaitFor(ctx, enough); err != nil {
		b.Fatalf("wait for the log of %s: %v", y.Addr, err)
	}
}

// join starts a controller at the next site, and returns the time until it votes and has the whole log.
func join(b *testing.B, sites *harness.Sites, q *harness.Quorum) time.Duration {
	var peers []string
	for i, y := range q.Nodes {
		peers = append(peers, fmt.Sprintf("%d/%s", i+1, y.Addr))
	}
	y := sites.NewYakt(b, len(q.Nodes))
	q.Nodes = append(q.Nodes, y)
	y.Args = append(y.Args, "-i", strconv.Itoa(len(q.Nodes)), "-e", strings.Join(peers, ","))

	began := time.Now()
	y.Launch()
	awaitLog(b, y, snapshotRestored.MatchString)
	q.WaitVoters(b, len(q.Nodes))
	return time.Since(began)
}

// reload restarts a controller, and returns the time until it has loaded its snapshot.
func reload(b *testing.B, y *harness.Yakt) time.Duration {
	y.Kill()
	began := time.Now()
	y.Launch()
	awaitLog(b, y, snapshotRestored.MatchString)
	took := time.Since(began)
	y.WaitReady(b)
	return took
}

// copyBytes returns how long a new TCP connection needs for some bytes from one site to another.
func copyBytes(b *testing.B, sites *harness.Sites, from, to int, size int64) time.Duration {
	const port = 5011
	listener, err := sites.Listen(to, port)
	if err != nil {
		b.Fatal(err)
	}
	defer listener.Close()
	data := make([]byte, size)
	host, _ := sites.Node(to)

	began := time.Now()
	sender, err := sites.Dial(from, fmt.Sprint(host, ":", port), time.Minute)
	if err != nil {
		b.Fatal(err)
	}
	defer sender.Close()
	go sender.Write(data) // the receiver notices a failure

	receiver, err := listener.Accept()
	if err != nil {
		b.Fatal(err)
	}
	defer receiver.Close()
	receiver.SetDeadline(began.Add(joinTimeout))
	if _, err := io.CopyN(io.Discard, receiver, size); err != nil {
		b.Fatal(err)
	}
	return time.Since(began)
}
