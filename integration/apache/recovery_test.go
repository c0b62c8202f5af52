package apache

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestBestLogLeadsAfterAllBrokersCrash kills three brokers, cuts the log of the last leader, and starts them in each order.
// It also shows the loss without unclean recovery, and with Apache's controller.
func TestBestLogLeadsAfterAllBrokersCrash(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	t.Parallel()
	// These are the last leader, the broker in the ELR, and the one that has crashed first.
	const leader, eligible, ineligible = 101, 102, 103
	for _, order := range []struct {
		name    string
		brokers []int32
	}{
		{"Leader-Eligible-Ineligible", []int32{leader, eligible, ineligible}},
		{"Leader-Ineligible-Eligible", []int32{leader, ineligible, eligible}},
		{"Eligible-Leader-Ineligible", []int32{eligible, leader, ineligible}},
		{"Eligible-Ineligible-Leader", []int32{eligible, ineligible, leader}},
		{"Ineligible-Leader-Eligible", []int32{ineligible, leader, eligible}},
		{"Ineligible-Eligible-Leader", []int32{ineligible, eligible, leader}},
	} {
		t.Run(order.name, func(t *testing.T) {
			// Broker 103 is not in the ELR, so it only gets the timeout. A busy machine may need more than the default to start it.
			crashAllBrokers(t, StartYaktWith(t, "yakt.unclean.recovery.timeout.ms=300000"), order.brokers, 300)
		})
	}

	leaderLast := []int32{ineligible, eligible, leader}
	t.Run("WithoutUncleanRecovery", func(t *testing.T) {
		crashAllBrokers(t, StartYaktWith(t, "yakt.unclean.recovery.enable=false"), leaderLast, 100)
	})
	t.Run("Apache", func(t *testing.T) {
		crashAllBrokers(t, Apache{Version: Current, JVM: []string{shortLivedFlags}}.Start(t), leaderLast, 100)
	})
}

// crashAllBrokers writes 300 records to each of two topics, of which the last leader keeps 100. The active controller
// fails before the last broker returns. want is how many records each replica must have in the end.
func crashAllBrokers(t *testing.T, c *Controllers, order []int32, want int64) {
	c.jvm = []string{shortLivedFlags}
	replicas := []int32{101, 102, 103}
	brokers := map[int32]*Broker{}
	for _, id := range replicas {
		brokers[id] = c.StartBroker(t, id)
	}
	for _, b := range brokers {
		waitStarted(t, b.Process())
	}

	topics := []string{"one-cut", "two-cut"}
	client := brokers[101].Client(t)
	for _, topic := range topics {
		createAssigned(t, client, topic, replicas, "min.insync.replicas=2")
		for range 3 {
			produceAt(t, client, topic, 100, time.Now())
		}
	}
	waitISRSize(t, brokers[101], topics, 3)

	// Broker 103 fails first, so it is not in the ELR. For the second topic, only a wait for it keeps the records.
	brokers[103].Kill()
	waitISRSize(t, brokers[101], topics, 2)
	brokers[102].Kill()
	waitISRSize(t, brokers[101], topics, 1)
	brokers[101].Kill()
	brokers[101].loseTail(t, "one-cut", 100)
	brokers[101].loseTail(t, "two-cut", 100)
	brokers[102].loseTail(t, "two-cut", 200)

	for i, id := range order {
		if i == len(order)-1 {
			c.Process(c.WaitInSync(t)).Kill()
		}
		brokers[id].Start(t)
		waitStarted(t, brokers[id].Process())
	}

	waitISRSize(t, brokers[101], topics, 3)
	waitRecords(t, slices.Collect(maps.Values(brokers)), topics, want)
}

// TestBestLogLeadsWithoutELR kills the brokers of a cluster like most migrated ones. The last member of the ISR loses records,
// and is back first.
func TestBestLogLeadsWithoutELR(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	t.Parallel()
	y := harness.StartYakt(t, "--metadata-version", "4.0-IV3")
	replicas, topics := []int32{101, 102, 103}, []string{"orders"}
	brokers := map[int32]*Broker{}
	for _, id := range replicas {
		brokers[id] = StartBroker(t, Current, id, y, ByVoters(y), patientRegistration)
	}
	for _, b := range brokers {
		waitStarted(t, b.Process())
	}
	client := brokers[101].Client(t)
	createAssigned(t, client, "orders", replicas, "min.insync.replicas=1")
	waitISRSize(t, brokers[101], topics, 3)
	for range 3 {
		produceAt(t, client, "orders", 100, time.Now())
	}
	waitRecords(t, slices.Collect(maps.Values(brokers)), topics, 300)

	for _, b := range brokers {
		b.Kill()
	}
	var lastMember int32
	harness.Eventually(t, runningTimeout, "the partition is offline", func() error {
		p := y.MustMetadata(t).Topics[0].Partitions[0]
		if p.Leader >= 0 {
			return fmt.Errorf("broker %d leads", p.Leader)
		}
		lastMember = p.ISR[0]
		return nil
	})
	brokers[lastMember].loseTail(t, "orders", 100)
	brokers[lastMember].Start(t)
	waitStarted(t, brokers[lastMember].Process())

	for id, b := range brokers {
		if id != lastMember {
			b.Start(t)
		}
	}
	waitISRSize(t, brokers[lastMember], topics, 3)
	waitRecords(t, slices.Collect(maps.Values(brokers)), topics, 300)
}

// waitRecords waits until each broker has so many records in the only partition of each topic.
func waitRecords(t *testing.T, brokers []*Broker, topics []string, want int64) {
	t.Helper()
	harness.Eventually(t, runningTimeout, fmt.Sprintf("each replica has %d records", want), func() (err error) {
		for _, b := range brokers {
			for _, topic := range topics {
				var got int64
				for _, batch := range b.batches(t, topic) {
					got += int64(batch.NumRecords)
				}
				if got != want {
					err = errors.Join(err, fmt.Errorf("broker %d has %d of %s", b.ID, got, topic))
				}
			}
		}
		return err
	})
}

// waitISRSize waits until a broker sees so many replicas in sync for the only partition of each topic.
func waitISRSize(t *testing.T, b *Broker, topics []string, size int) {
	t.Helper()
	admin := kadm.NewClient(b.Client(t))
	harness.Eventually(t, runningTimeout, fmt.Sprintf("%d replicas are in sync", size), func() error {
		details, err := admin.ListTopics(t.Context(), topics...)
		for _, topic := range topics {
			if p := details[topic].Partitions[0]; len(p.ISR) != size {
				return errors.Join(err, fmt.Errorf("the partition of %s is %+v", topic, p))
			}
		}
		return nil
	})
}
