package apache

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// deployment is three brokers with three controllers, under constant load. One client produces
// records to all three replicas, others create topics.
type deployment struct {
	q       *harness.Quorum
	brokers []*Broker
	clients []*kgo.Client // one for each broker
	steady  *steadyProducer
	creator *creator        // searches for the active controller
	pinned  []*creator      // each uses one controller only, active or not
	pauses  []time.Duration // time without an acknowledged create, for each disruption
}

// startDeployment starts three brokers and a producer, and returns once the brokers serve. Broker i
// gets the property quorum(i), which tells it the controllers. The caller starts the creators.
func startDeployment(t *testing.T, q *harness.Quorum, quorum func(i int) string) *deployment {
	t.Helper()
	d := &deployment{q: q, brokers: startThree(t, q.Nodes[0], quorum)}
	for _, b := range d.brokers {
		d.clients = append(d.clients, b.Client(t))
	}
	d.steady = startSteadyProducer(t, d.brokers[0], partitionsEach, 3)
	return d
}

// startThree starts three brokers at the same time. Their ids are 101 to 103.
func startThree(t testing.TB, y *harness.Yakt, quorum func(i int) string) (brokers []*Broker) {
	t.Helper()
	for i := range 3 {
		brokers = append(brokers, StartBroker(t, Current, int32(101+i), y, quorum(i)))
	}
	for _, b := range brokers {
		b.WaitUnfenced(t)
	}
	for _, b := range brokers {
		b.WaitServing(t)
	}
	return brokers
}

// addrs returns the addresses of the controllers.
func (d *deployment) addrs() (addrs []string) {
	for _, y := range d.q.Nodes {
		addrs = append(addrs, y.Addr)
	}
	return addrs
}

// disruptLeader disrupts the active controller and waits until the deployment works without it.
// Then it repairs that controller and waits until all three have the whole log. The test fails if a
// broker's process ends.
func (d *deployment) disruptLeader(t *testing.T, disrupt func(leader int) (repair func(), err error)) {
	t.Helper()
	leader := d.q.Leader(t)
	d.creator.waitFor(t, 1)
	began := time.Now()
	repair, err := disrupt(leader)
	if err != nil {
		t.Fatal(err)
	}
	d.creator.waitFor(t, 3) // the old leader may have committed the creates in flight
	d.pauses = append(d.pauses, d.creator.longestSince(began))
	d.waitWorking(t)
	repair()
	d.q.WaitVoters(t, 3)
}

// waitWorking waits for an acknowledged create that every broker knows, and for acknowledged
// records. The test fails if a broker's process has ended.
func (d *deployment) waitWorking(t *testing.T) {
	t.Helper()
	d.creator.waitFor(t, 1)
	d.waitKnown(t, d.creator.latest())
	d.steady.waitFor(t, aFew)
	for _, b := range d.brokers {
		b.CheckUp(t)
	}
}

// waitKnown waits until every broker knows a topic. A broker that still follows a deposed leader
// never learns about it.
func (d *deployment) waitKnown(t *testing.T, topic string) {
	t.Helper()
	for i, client := range d.clients {
		name := fmt.Sprintf("broker %d knows topic %s", d.brokers[i].ID, topic)
		harness.Eventually(t, time.Minute, name, func() error {
			known, err := topicsOfSeed(t.Context(), client, kmsg.MetadataRequestTopic{Topic: &topic})
			if err == nil && known[topic] == "" {
				err = errors.New("it does not")
			}
			return err
		})
	}
}

// topicsOfSeed returns the ids of these topics by name, or those of all topics. It asks only the
// seed broker, because the client itself would choose any broker.
func topicsOfSeed(
	ctx context.Context, client *kgo.Client, topics ...kmsg.MetadataRequestTopic,
) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = topics
	resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	ids := map[string]string{}
	for _, topic := range resp.Topics {
		if topic.ErrorCode == 0 {
			ids[*topic.Topic] = base64.RawURLEncoding.EncodeToString(topic.TopicID[:])
		}
	}
	return ids, nil
}

// pause returns the median and the longest time without an acknowledged create. It covers the
// disruptions since the previous call.
func (d *deployment) pause() (median, longest time.Duration) {
	slices.Sort(d.pauses)
	median, longest = d.pauses[len(d.pauses)/2], d.pauses[len(d.pauses)-1]
	d.pauses = nil
	return median, longest
}

// checkNothingLost stops the clients and the brokers. It checks that all controllers have every
// acknowledged topic under the acknowledged id, and that a broker has every acknowledged record.
func (d *deployment) checkNothingLost(t *testing.T) {
	t.Helper()
	created := map[string]string{}
	for _, c := range append(d.pinned, d.creator) {
		for name, id := range c.stop(t) {
			created[name] = id
		}
	}
	sent := d.steady.stop(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	consume(t, ctx, d.brokers[len(d.brokers)-1].Client(t, kgo.ConsumeTopics(d.steady.topic)), sent)
	t.Logf("acknowledged during the test: %d topics and %d records", len(created), sent)
	for _, y := range d.q.Nodes {
		harness.Eventually(t, time.Minute, "controller "+y.Addr+" has every acknowledged topic", func() error {
			m, err := y.Metadata()
			if err != nil {
				return err
			}
			for name, id := range created {
				if topic, ok := m.Topic(name); !ok || topic.TopicID != id {
					return fmt.Errorf("topic %s was created with the id %s, now it is %+v", name, id, topic)
				}
			}
			return nil
		})
	}
	for _, b := range d.brokers {
		b.CheckUp(t)
		b.Stop(t)
	}
}
