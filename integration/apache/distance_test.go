package apache

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestBrokerOutlivesAFailoverAcrossRegions runs three controllers and a broker, each in a region of its own.
func TestBrokerOutlivesAFailoverAcrossRegions(t *testing.T) {
	tier.Soak(t, "failovers")
	needJava(t)
	const controllers, brokerSite = 3, 3
	sites := harness.Regions.Start(t, controllers+1)
	q := sites.StartQuorum(t, controllers)

	properties := append(sites.CA.Stores(t, "broker"),
		"listeners=PLAINTEXT://"+sites.Addr(brokerSite),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL")
	b := newBroker(t, Current, 101, ByBootstrapServers(q.Nodes...), properties...)
	b.Addr, b.yakt = sites.Addr(brokerSite), q.Nodes[0]
	_, b.prefix = sites.Node(brokerSite)
	b.Format(t)
	b.Start(t)
	b.WaitRunning(t) // creates a topic through the broker

	killed := q.Leader(t)
	q.Nodes[killed].Kill()
	b.yakt = q.Nodes[(killed+1)%controllers]

	client := b.Client(t)
	harness.Eventually(t, runningTimeout, "create a topic through the broker after the failover", func() error {
		err := createOn(t.Context(), client, "after-failover", b.ID)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil // The response to an earlier attempt was lost.
		}
		return err
	})
	b.WaitRunning(t)
}
