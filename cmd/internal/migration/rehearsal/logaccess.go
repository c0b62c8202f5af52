package rehearsal

// This file tells an operator before the migration if YAKt could not read the brokers' logs. Apache's controllers never connect
// to a broker, so their files rarely have what that needs, and an election waits for each log that it requires.

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/httpapi/health/guarantee"
	"yakt/records/text/printed"
)

const (
	// accessTimeout limits the test of all brokers, of which maxAccessTests run at once.
	accessTimeout  = 10 * time.Second
	maxAccessTests = 100
	// maxTestedTopics limits the topics about which a broker is asked, since its response lists all their partitions.
	maxTestedTopics = 100
)

// CheckLogAccess records the brokers at which an election could wait for access. It connects to those that are unfenced.
// A node that takes over leaves this out, since a firewall would delay it.
func (r *Report) CheckLogAccess(ctx context.Context) {
	settings, tested := config.Default(), "with default settings, because the check has no properties file"
	if r.hasUsableSettings() {
		settings, tested = r.settings.applied, "from this host"
	}
	if r.image == nil || !settings.UncleanRecovery {
		return
	}
	client, err := r.newBrokerClient(settings)
	if err != nil {
		return // Such settings have been refused.
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, accessTimeout)
	defer cancel()
	var tests errgroup.Group
	tests.SetLimit(maxAccessTests)
	topics := r.topicsThatCouldWait(settings)
	for b := range r.image.Brokers() {
		if len(topics[b.ID]) > 0 {
			tests.Go(func() error { return testAccess(ctx, client, b, topics[b.ID]) })
		}
	}

	if err := tests.Wait(); err != nil {
		r.addNote("YAKt cannot read all brokers' logs (tested %s): %v. If all replicas of a partition crash, it would stay offline "+
			`until an operator acts. Give the controllers access, as in "Connect the controllers to the brokers" in docs/operate/security.md. %s`,
			tested, err, health.WithoutRecoveryHint)
	}
}

// topicsThatCouldWait returns for each broker the first topics whose elections may require its logs.
func (r *Report) topicsThatCouldWait(settings config.Settings) map[int32][]*image.Topic {
	judge := guarantee.NewJudge(r.image, guarantee.Facts{Settings: map[int32]guarantee.Settings{r.quorum.Leader: *settings.Elections()}})
	byBroker := map[int32][]*image.Topic{}
	for t := range r.image.Topics() {
		if judge.Topic(t).Lacks.Has(guarantee.CleanElections) {
			continue
		}
		for _, p := range t.Partitions() {
			for _, id := range p.Replicas {
				topics := byBroker[id]
				isListed := len(topics) > 0 && topics[len(topics)-1] == t
				if len(p.Replicas) > 1 && !isListed && len(topics) < maxTestedTopics {
					byBroker[id] = append(topics, t)
				}
			}
		}
	}
	return byBroker
}

// testAccess returns an error unless the client can read the logs of some topics at a broker, on any route.
func testAccess(ctx context.Context, client *brokerclient.Client, b *image.Broker, topics []*image.Topic) error {
	err := client.CanAsk(b)
	if err == nil && !b.Fenced {
		for _, route := range client.Routes(b) {
			if err = testRoute(ctx, client, b, route, topics); err == nil {
				break
			}
		}
	}
	if err != nil {
		return fmt.Errorf("for broker %d, %w", b.ID, err)
	}
	return nil
}

func testRoute(ctx context.Context, client *brokerclient.Client, b *image.Broker, route brokerclient.Route, topics []*image.Topic) error {
	session, err := client.Open(ctx, b, route)
	if err != nil {
		return err
	}
	defer session.Close()

	denied, err := session.DeniedLogs(ctx, topics)
	if len(denied) > 0 {
		return fmt.Errorf("it denies Read on %s, such as %q", printed.Amount(len(denied), "tested topic"), denied[0].Name)
	}
	return err
}
