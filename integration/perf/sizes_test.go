package perf

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/fakelogs"
	"yakt/integration/harness/tier"
)

// listedPage is the size of the pages that `yakt topics` reads.
const listedPage = 1000

// listedTopics returns the number of topics, each with one partition on three brokers.
func listedTopics() int { return tier.BenchmarkSize(100_000, listedPage) }

// BenchmarkTopicsWithSizes compares a list of topics with cached sizes to the plain list. It measures
// single pages over HTTP, and the whole command. The variants take turns, so that a busy machine slows them all alike.
func BenchmarkTopicsWithSizes(b *testing.B) {
	const maxRatio = 2
	current := startWithTopics(b, harness.Binary(b))

	variants := []*topicLister{
		{name: "plain", node: current},
		{name: "sizes", node: current, parameters: "&include=sizes", flags: []string{"--sizes"}},
		{name: "sorted", node: current, parameters: "&sort=-size", flags: []string{"--sort=-size"}},
	}
	for b.Loop() {
		for range listedTopics() / listedPage {
			for _, v := range variants {
				v.readPage(b)
			}
		}
		for _, v := range variants {
			v.runCommand(b)
		}
	}

	base := variants[0]
	b.ReportMetric(base.pageMillis.median(), "plain-page-ms")
	b.ReportMetric(base.commandMillis.median(), "plain-command-ms")
	for _, v := range variants[1:] {
		pageRatio := v.pageMillis.median() / base.pageMillis.median()
		b.ReportMetric(pageRatio, v.name+"-page-ratio")
		b.ReportMetric(v.commandMillis.median()/base.commandMillis.median(), v.name+"-command-ratio")
		if pageRatio > maxRatio && !testing.Short() { // A single page is no evidence.
			b.Errorf("%s: a page takes %.2f times as long as a plain one", v.name, pageRatio)
		}
	}
}

// topicLister lists the topics of a node in one way, and keeps the times.
type topicLister struct {
	name string
	node *harness.Yakt
	// parameters and flags select that way, over HTTP and for the command.
	parameters string
	flags      []string
	// after is the cursor of the next page.
	after string

	pageMillis, commandMillis figures
}

// readPage reads the next page. The first one follows the last. It repeats a page that lacks sizes, as when a busy machine
// is slow to collect them.
func (l *topicLister) readPage(b *testing.B) {
	harness.Eventually(b, 2*time.Minute, l.name+": a page with all sizes", func() error {
		began := time.Now()
		body, err := l.node.Get(fmt.Sprintf("/v1/topics?limit=%d&after=%s%s", listedPage, l.after, l.parameters))
		elapsed := time.Since(began)

		var page struct {
			Next            string
			WhySizesUnknown string
			Topics          []struct{}
		}
		if err != nil || json.Unmarshal(body, &page) != nil || len(page.Topics) != listedPage || page.WhySizesUnknown != "" {
			return fmt.Errorf("%v: %.500s", err, body)
		}
		l.pageMillis = append(l.pageMillis, elapsed.Seconds()*1000)
		l.after = page.Next
		return nil
	})
}

func (l *topicLister) runCommand(b *testing.B) {
	command := exec.Command(l.node.Program, append([]string{"topics", "--server", l.node.Addr}, l.flags...)...)
	began := time.Now()
	if err := command.Run(); err != nil {
		b.Fatalf("%v: %v", command, err)
	}
	l.commandMillis = append(l.commandMillis, time.Since(began).Seconds()*1000)
}

func listedName(i int) string { return fmt.Sprintf("topic-%06d", i) }

// startWithTopics starts a node of a program, with three brokers and listedTopics topics.
func startWithTopics(b *testing.B, program string) *harness.Yakt {
	node := harness.NewYakt(b)
	node.Program = program
	node.Start(b)
	for id := range int32(3) {
		broker := harness.NewFakeBroker(b, harness.NewFollower(node.ClusterID, 101+id, "perf", node.Addr))
		broker.Serve = fakelogs.ServeWithSizes(listedLogs)
		broker.ClaimWholeLog()
		broker.Start(b)
		broker.WaitUnfenced(b)
	}

	conn, err := node.Dial(b.Context(), "perf")
	if err != nil {
		b.Fatal(err)
	}
	const topicsPerRequest = 1000
	for first := 0; first < listedTopics(); first += topicsPerRequest {
		req := kmsg.NewPtrCreateTopicsRequest()
		for i := range topicsPerRequest {
			req.Topics = append(req.Topics, newTopic(listedName(first+i), 1))
		}
		if _, err := create(conn, req); err != nil {
			b.Fatal(err)
		}
	}
	return node
}

// listedLogs returns a log for each listed topic. The order of their sizes is unrelated to that of their names.
func listedLogs() []fakelogs.TopicSizes {
	const prime = 7919
	logs := make([]fakelogs.TopicSizes, listedTopics())
	for i := range logs {
		logs[i].Topic = listedName(i)
		logs[i].Partitions = []kmsg.DescribeLogDirsResponseDirTopicPartition{{Size: int64(i*prime%len(logs)) << 14}}
	}
	return logs
}
