package remedy

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness"
)

// cluster has the brokers 101 and 102, which have no process, and a topic on both.
type cluster struct{ *cmdtest.Cluster }

func newCluster(t *testing.T, partitions int) *cluster {
	settings := cmdtest.Settings(t, "", harness.WithKafkasDefaults("-d", t.TempDir())...)
	settings.LeaderImbalanceInterval = 0
	n, addr := cmdtest.RunNode(t, settings)
	c := &cluster{cmdtest.NewCluster(t, 2, n)}
	c.Flags.Server = harness.FreeAddr(t) + "," + addr
	c.Send("POST", "/v1/topics", `{"name":"orders","numPartitions":%d,"replicationFactor":2}`, partitions)
	return c
}

func (c *cluster) fence(id int, fenced bool) {
	c.Send("PUT", "/broker_registration_change", `{"brokerId":%d,"fenced":%v}`, id, fenced)
}

// count returns the number of partitions with a property.
func (c *cluster) count(has func(*image.Partition) bool) (n int) {
	c.Image().EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if has(p) {
			n++
		}
		return true
	})
	return n
}

func offline(p *image.Partition) bool { return !p.HasLeader() }

func unpreferred(p *image.Partition) bool { return p.Leader != p.Preferred() }

// catchUp lets broker 102, which leads all partitions, take broker 101 back into their ISRs.
func (c *cluster) catchUp() {
	img := c.Image()
	leader, _ := img.Broker(102)
	topic, _ := img.TopicByName("orders")
	var all []kmsg.AlterPartitionRequestTopicPartition
	for id, p := range topic.Partitions() {
		all = append(all, kmsg.AlterPartitionRequestTopicPartition{
			Partition: id, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: []int32{101, 102},
		})
	}
	for some := range slices.Chunk(all, 5000) {
		req := &kmsg.AlterPartitionRequest{Version: 2, BrokerID: 102, BrokerEpoch: leader.Epoch,
			Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: topic.ID, Partitions: some}}}
		if _, err := c.Controller().Handle(c.T.Context(), access.Caller{}, req); err != nil {
			c.T.Fatal(err)
		}
	}
}

// expect runs a command, which must succeed or fail, and print some fragments.
func (c *cluster) expect(command cli.Command, succeeds bool, fragments ...string) {
	c.T.Helper()
	var out strings.Builder
	err := cmdtest.Execute(c.T, command, &out)
	text := fmt.Sprint(out.String(), err)
	for _, fragment := range fragments {
		if (err == nil) != succeeds || !strings.Contains(text, fragment) {
			c.T.Fatalf("want %q and success %v:\n%s", fragment, succeeds, text)
		}
	}
}

func TestElectReturnsLeadershipOnceTheBrokerIsInSync(t *testing.T) {
	c := newCluster(t, 5200)
	c.Send("PATCH", "/v1/topics/orders", `{"numPartitions":10400}`) // more elections than one request holds
	all := &Elect{Flags: c.Flags}
	c.expect(all, true, "has its preferred leader already")
	c.fence(101, true)
	c.fence(101, false)
	c.expect(all, false, "not in sync", "5200 partitions could not", "Not listed: 5100 partitions")

	c.catchUp()
	topic, _ := c.Image().TopicByName("orders")
	id := int32(0)
	for p, _ := topic.Partition(id); !unpreferred(&p); p, _ = topic.Partition(id) {
		id++
	}
	c.expect(&Elect{Flags: c.Flags, Topic: new("orders"), Partition: &id}, true,
		fmt.Sprintf("Broker 101 leads.\n    orders-%d\n1 partition got", id))
	if n := c.count(unpreferred); n != 5199 {
		t.Fatalf("%d partitions lack their preferred leader", n)
	}
	c.expect(&Elect{Flags: c.Flags, Unclean: true, Yes: true}, true, "none needs an unclean election")
	c.expect(all, true, "5199 partitions got a new leader")
	if n := c.count(unpreferred); n != 0 {
		t.Errorf("%d partitions lack their preferred leader", n)
	}
}

func TestElectDoesNotAdviseWaitingForAnUnregisteredBroker(t *testing.T) {
	c := newCluster(t, 2)
	c.fence(102, true)
	c.expect(&Unregister{Flags: c.Flags, Broker: 102}, true, "Broker 102 is unregistered")
	c.expect(&Elect{Flags: c.Flags}, false, "broker 102, is unregistered", "`yakt drain 102 --yes`", "1 partition could not")
}

func TestUncleanElectionDoesWhatItHasShown(t *testing.T) {
	c := newCluster(t, 2)
	c.fence(101, true)
	c.fence(102, true)
	preview := &Elect{Flags: c.Flags, Unclean: true}
	c.expect(preview, false, "All replicas are offline", "2 partitions would stay offline")
	c.fence(101, false)
	c.expect(preview, false, "Broker 101 would lead", "only broker 102 is known to have all acknowledged records", "orders-0, orders-1",
		"original disk", "--yes")
	c.expect(&Elect{Flags: c.Flags, Yes: true}, false, "2 partitions could not")
	for want, wrong := range map[string]*Elect{
		"empty":              {Topic: new("")},
		"does not exist":     {Topic: new("order")},
		"has no partition 2": {Topic: new("orders"), Partition: new(int32(2))},
	} {
		wrong.Flags, wrong.Unclean, wrong.Yes = c.Flags, true, true
		c.expect(wrong, false, want)
	}
	if c.count(offline) != 2 {
		t.Fatal("a partition has a leader without --unclean --yes")
	}

	var out strings.Builder
	var result elections
	err := cmdtest.Execute(t, &Elect{Flags: c.Flags, Format: cli.Format{JSON: true},
		Topic: new("orders"), Partition: new(int32(1)), Unclean: true, Yes: true}, &out)
	if err != nil || json.Unmarshal([]byte(out.String()), &result) != nil || result.DryRun || result.Elected != 1 ||
		result.Partitions[0].Leader != 101 || c.count(offline) != 1 {
		t.Errorf("%v: %s", err, &out)
	}
}

func TestUnregisterWorksAfterTheAdviceOfItsRefusal(t *testing.T) {
	c := newCluster(t, 2)
	c.fence(101, true)
	c.fence(102, true)
	c.fence(101, false)
	c.Send("POST", "/register_broker", `{"brokerId":103,"brokerHost":"h","brokerPort":103}`)
	c.expect(&Unregister{Flags: c.Flags, Broker: 103}, true, "Broker 103 is unregistered.\n<nil>")
	c.expect(&Unregister{Flags: c.Flags, Broker: 103}, false, "not registered")
	last := &Unregister{Flags: c.Flags, Broker: 102}
	c.expect(last, false, "only good copy of 2 partitions", "`yakt elect orders --unclean`")
	c.expect(&Elect{Flags: c.Flags, Topic: new("orders"), Unclean: true, Yes: true}, true, "2 partitions got")
	c.expect(last, true, "Broker 102 is unregistered", "still a replica of 2 partitions")
	if img := c.Image(); img.NumBrokers() != 1 || c.count(offline) > 0 {
		t.Errorf("%d brokers are left, and %d partitions are offline", img.NumBrokers(), c.count(offline))
	}

	harness.StartFakeBrokerOf(t, c.Nodes[0].Log().ClusterID(), 104, c.Nodes[0].Addr())
	c.expect(&Unregister{Flags: c.Flags, Broker: 104}, false, "Broker 104 is running", "stop it")
}

func TestDryRunElectsNobody(t *testing.T) {
	c := newCluster(t, 1)
	c.fence(101, true)
	c.fence(102, true)
	c.fence(101, false)

	dryRun := cli.DryRunFlag{DryRun: true}
	c.expect(&Elect{Flags: c.Flags, DryRunFlag: dryRun, Unclean: true, Yes: true}, true, "would lead")
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Elect{Flags: c.Flags, DryRunFlag: dryRun}, io.Discard), "--dry-run")
	if c.count(offline) != 1 {
		t.Error("the partition has a leader")
	}
}

func TestElectWaitsForSlowBrokersButNotForLaggingOnes(t *testing.T) {
	for slow, wantElected := range map[int]int{1: 1, 0: 0} {
		var attempts atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if r.Method == "POST" && attempts.Add(1) > 3*maxAttempts {
				fmt.Fprint(w, `{"elected":1}`)
			} else {
				fmt.Fprintf(w, `{"failed":1,"waiting":1,"slow":%d,"waitMillis":1}`, slow)
			}
		}))
		defer server.Close()

		command := new(Elect)
		command.Server, command.Timeout = server.Listener.Addr().String(), time.Minute
		result, err := command.electWithRetries(t.Context(), io.Discard)
		if err != nil || result.Elected != wantElected {
			t.Errorf("with %d slow elections, %d attempts end with %+v and %v", slow, attempts.Load(), result, err)
		}
	}
}
