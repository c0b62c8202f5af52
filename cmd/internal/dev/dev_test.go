package dev

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/jvm"
	_ "yakt/integration/harness/testenv"
	"yakt/records"
)

func someBrokers(t *testing.T, release string, options Options) *Brokers {
	version, err := records.ParseMetadataVersion(release)
	if err != nil {
		t.Fatal(err)
	}
	bs := &Brokers{options: options, release: jvm.Release{MetadataVersion: version}}
	for i := range options.Brokers {
		bs.brokers = append(bs.brokers, &broker{id: int32(firstBrokerID + i)})
	}
	return bs
}

func TestDurabilityAndFailoverKeepTheirDefaults(t *testing.T) {
	bs := someBrokers(t, "3.9", Options{Brokers: 5})
	properties := bs.properties(bs.brokers[0])
	for key, value := range properties {
		for _, word := range []string{"session", "heartbeat", "replica.", "flush", "unclean", "timeout", "shutdown"} {
			if strings.Contains(key, word) {
				t.Errorf("a broker gets %s", key)
			}
		}
		if strings.HasSuffix(key, "replication.factor") && value != "3" || strings.Contains(key, "min.i") && value != "2" {
			t.Errorf("a broker gets %s=%s", key, value)
		}
	}
	if properties["min.insync.replicas"] == "" || properties["default.replication.factor"] == "" {
		t.Errorf("Kafka 3.9 keeps a default of 1: %v", properties)
	}
}

func TestPropertiesReachThoseWhoApplyThem(t *testing.T) {
	bs := someBrokers(t, "4.4", Options{Brokers: 2, Properties: map[string]string{"broker.rack": "all"}})
	if err := bs.SetProperties(102, map[string]string{"broker.rack": "own"}); err != nil {
		t.Fatal(err)
	}
	racks := []string{bs.properties(bs.brokers[0])["broker.rack"], bs.properties(bs.brokers[1])["broker.rack"]}
	if !slices.Equal(racks, []string{"all", "own"}) {
		t.Errorf("the racks are %q", racks)
	}
	for key, isForControllers := range map[string]bool{
		"num.partitions": true, "yakt.x": true, "log.retention.ms": true, "group.consumer.max.session.timeout.ms": true,
		"delegation.token.max.lifetime.ms": true, "delegation.token.expiry.time.ms": true, "delegation.token.secret.key": true,
		"controller.quota.window.num": true, "min.insync.replicas": true, "allow.everyone.if.no.acl.found": true,
		"broker.rack": false, "max.connections": false, "socket.request.max.bytes": false, "ssl.keystore.type": false,
	} {
		bs.options.Properties = map[string]string{key: "7"}
		if got := bs.ControllerProperties()[key] == "7"; got != isForControllers {
			t.Errorf("the controllers get %s: %v", key, got)
		}
	}
	if err := bs.SetProperties(101, map[string]string{"listeners": "PLAINTEXT://:9092"}); err == nil {
		t.Error("a broker may leave the loopback interface")
	}
}

func TestISRMustBeTheRunningReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		leader       int32
		isr, running []int32
		passes       bool
	}{
		"complete":                   {1, []int32{3, 1, 2}, []int32{1, 2, 3, 4}, true},
		"a follower catches up":      {1, []int32{1, 2}, []int32{1, 2, 3}, false},
		"a dead follower has left":   {1, []int32{1, 2}, []int32{1, 2}, true},
		"a dead follower is in sync": {1, []int32{1, 2, 3}, []int32{1, 2}, false},
		"no leader yet":              {-1, []int32{1}, []int32{1}, false},
		"all replicas are down":      {-1, nil, []int32{4}, true},
	} {
		partition := kmsg.DescribeTopicPartitionsResponseTopicPartition{LeaderID: c.leader, Replicas: []int32{2, 1, 3}, ISR: c.isr}
		if err := checkISR(partition, c.running); (err == nil) != c.passes {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPortOfABrokerThatIsDownRefusesClientsAndOtherClusters(t *testing.T) {
	var first, second ports
	defer first.release()
	addrs, err := first.reserveAll(loopback, 0, 1)
	if err != nil {
		t.Fatal(err)
	}
	if conn, err := net.Dial("tcp", addrs[0]); err == nil {
		conn.Close()
		t.Error("the port accepts connections, so a crash would not be noticed")
	}
	_, text, _ := net.SplitHostPort(addrs[0])
	port, _ := strconv.Atoi(text)
	if _, err := second.reserveAll(loopback, port, 1); err == nil {
		t.Error("another cluster gets the port")
	}
}

func TestTailKeepsTheCauseOfALongStackTrace(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	text := strings.Repeat("INFO earlier\n", 10000) + "ERROR the cause\n" + strings.Repeat("\tat a.Frame\n", 100) + "INFO shutting down\n"
	if err := os.WriteFile(log, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	want := strings.Repeat("INFO earlier\n", tailLines-2) + "ERROR the cause\nINFO shutting down"
	if got := tail(log); got != want {
		t.Errorf("got %q", got)
	}
}
