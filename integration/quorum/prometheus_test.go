package quorum

// These tests run the shipped alert rules, unchanged and in real time, in the Prometheus on the PATH.

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// monitored is a quorum that Prometheus scrapes. Its brokers 101 to 103 have no process. Its topic orders has one
// partition, which needs two of them.
type monitored struct {
	*harness.Quorum
	prometheus harness.Prometheus
}

func startMonitored(t *testing.T) monitored {
	program, err := exec.LookPath("prometheus")
	if err != nil {
		tier.Lacks(t, tier.Program, "put prometheus on the PATH: %v", err)
	}
	t.Parallel()

	m := monitored{Quorum: harness.ListedQuorum(t)}
	m.StartAll(t)
	for id := 101; id <= 103; id++ {
		m.leader(t).Send(t, "POST", "/register_broker", fmt.Sprintf(`{"brokerId":%d,"brokerHost":"127.0.0.1","brokerPort":%d}`, id, 20000+id))
	}
	m.leader(t).Send(t, "POST", "/v1/topics", `{"name":"orders","replicationFactor":3,"configs":{"min.insync.replicas":2}}`)

	m.prometheus = harness.StartPrometheus(t, program, m.Quorum, 5*time.Second)
	m.awaitCalm(t)
	return m
}

func (m monitored) leader(t *testing.T) *harness.Yakt { return m.Nodes[m.Leader(t)] }

// await waits until an expression has a series.
func (m monitored) await(t *testing.T, expr string) {
	t.Helper()
	harness.Eventually(t, 3*time.Minute, expr, func() error {
		harness.Pause(t.Context(), time.Second)
		found, err := m.prometheus.Query(expr)
		if len(found) == 0 {
			alerts, _ := m.prometheus.Query("ALERTS")
			return fmt.Errorf("the alerts are %v (error: %v)", alerts, err)
		}
		return nil
	})
}

// awaitCalm waits until all controllers have a report without a failure, and no critical alert is even pending.
func (m monitored) awaitCalm(t *testing.T) {
	t.Helper()
	m.await(t, harness.Calm)
}

// awaitPage waits until a check pages someone, with a link to its section of the manual.
func (m monitored) awaitPage(t *testing.T, code string) {
	t.Helper()
	m.await(t, fmt.Sprintf("%s and ALERTS{code=%q}", harness.Pages, code))
	alerts, err := m.prometheus.Get("/api/v1/alerts")
	if !strings.Contains(string(alerts), ".md#"+strings.ToLower(code)) {
		t.Errorf("no alert links to the check: %s, %v", alerts, err)
	}
}

func (m monitored) setFenced(t *testing.T, broker int32, fenced bool) {
	m.leader(t).Send(t, "PUT", "/broker_registration_change", fmt.Sprintf(`{"brokerId":%d,"fenced":%t}`, broker, fenced))
}

// bringBack unfences a broker, and adds it to the ISR as the partition's leader would.
func (m monitored) bringBack(t *testing.T, broker int32) {
	m.setFenced(t, broker, false)

	var topic struct {
		TopicID    string
		Partitions []struct {
			Leader, LeaderEpoch, PartitionEpoch int32
			ISR                                 []int32
		}
	}
	body, err := m.leader(t).Get("/v1/topics/orders")
	if err := cmp.Or(err, json.Unmarshal(body, &topic)); err != nil {
		t.Fatal(err)
	}
	id, err := base64.RawURLEncoding.DecodeString(topic.TopicID)
	if err != nil {
		t.Fatal(err)
	}
	p := topic.Partitions[0]
	sender, _ := m.leader(t).MustMetadata(t).Broker(p.Leader)

	change := kmsg.AlterPartitionRequestTopicPartition{
		LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: append(p.ISR, broker),
	}
	resp, err := m.Ask(t.Context(), m.Leader(t), &kmsg.AlterPartitionRequest{
		Version: 2, BrokerID: sender.BrokerID, BrokerEpoch: sender.BrokerEpoch,
		Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: [16]byte(id), Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}}},
	})
	if err == nil {
		err = kerr.ErrorForCode(resp.(*kmsg.AlterPartitionResponse).ErrorCode)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestPrometheusPagesWhileProducersFail(t *testing.T) {
	tier.Soak(t, "alerts")
	m := startMonitored(t)
	m.setFenced(t, 101, true)
	m.setFenced(t, 102, true)
	m.awaitPage(t, "PARTITIONS_BELOW_MIN_ISR")
	m.bringBack(t, 101)
	m.awaitCalm(t)

	// With no node left to say so, the silence itself pages.
	for _, y := range m.Nodes {
		y.Kill()
	}
	m.await(t, harness.Pages+` and ALERTS{alertname="YaktHealthUnknown"}`)
}

func TestPrometheusPagesWithoutAMajority(t *testing.T) {
	tier.Soak(t, "alerts")
	m := startMonitored(t)
	log := m.Nodes[0].Process().Output()
	before := log.Len()
	m.Nodes[1].Kill()
	m.Nodes[2].Kill()
	m.awaitPage(t, "NO_QUORUM")
	m.Nodes[1].Start(t)
	m.Nodes[2].Start(t)
	m.awaitCalm(t)

	lines := log.Since(before)
	t.Log(lines)
	if strings.Count(lines, `began" code=NO_QUORUM`) != 1 || strings.Count(lines, "level=WARN") > 10 {
		t.Error("want one line for the lost majority, and few other warnings")
	}
}

// The only node that runs has an empty volume. It waits for a quorum, so it has no report.
func TestPrometheusPagesWhileAllNodesWait(t *testing.T) {
	tier.Soak(t, "alerts")
	m := startMonitored(t)
	for _, y := range m.Nodes {
		y.Kill()
	}
	m.Nodes[0].Dir = harness.TempDir(t)
	m.Nodes[0].Launch()
	m.await(t, harness.Pages+` and on (job) yakt_ready == 0 unless on (job) yakt_health_verdict`)
}

// All controllers start on empty volumes, while a broker keeps fetching. Then they get their own volumes back.
func TestPrometheusPagesForLostMetadata(t *testing.T) {
	tier.Soak(t, "alerts")
	m := startMonitored(t)
	known := m.leader(t).MustMetadata(t)
	fetch := harness.FetchMetadata(m.Nodes[0].ClusterID, 101, known.Epoch, known.Offset, known.Epoch)
	addr := m.Nodes[0].Addr
	var broker sync.WaitGroup
	t.Cleanup(broker.Wait)
	broker.Go(func() {
		for ctx := t.Context(); ctx.Err() == nil; harness.Pause(ctx, time.Second) {
			if conn, err := harness.DialKafka(ctx, addr, "raft-client-101"); err == nil {
				_, _ = conn.Request(fetch) // A broker repeats it, whatever the answer.
				conn.Close()
			}
		}
	})

	otherDirs := []string{harness.TempDir(t), harness.TempDir(t), harness.TempDir(t)}
	swapVolumes := func() {
		for i, y := range m.Nodes {
			y.Kill()
			y.Dir, otherDirs[i] = otherDirs[i], y.Dir
		}
		for _, y := range m.Nodes {
			y.Launch()
		}
	}
	swapVolumes()
	m.awaitPage(t, "BROKER_KNOWS_LOST_RECORDS")
	swapVolumes()
	m.awaitCalm(t)
}

// The restart goes from node to node without a break, and lasts longer than any critical rule waits.
func TestPrometheusPagesNobodyInARollingRestart(t *testing.T) {
	tier.Soak(t, "alerts")
	const downtime = 20 * time.Second
	m := startMonitored(t)
	for _, y := range m.Nodes {
		y.Stop(t)
		harness.Pause(t.Context(), downtime)
		y.Start(t)
		m.WaitVoters(t, 3)
	}
	for broker := int32(101); broker <= 103; broker++ {
		m.setFenced(t, broker, true)
		harness.Pause(t.Context(), downtime)
		m.bringBack(t, broker)
	}
	m.awaitCalm(t)

	m.await(t, `count(last_over_time(ALERTS{code=~"CONTROLLER_DOWN|BROKER_FENCED",alertstate="pending"}[1h])) == 2`)
	if fired, err := m.prometheus.Query("last_over_time(" + harness.Pages + "[1h])"); err != nil || len(fired) > 0 {
		t.Errorf("these alerts have paged: %v (error: %v)", fired, err)
	}
}
