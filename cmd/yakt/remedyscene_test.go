package main

// This file has the cluster in which the tests of remedies raise a check, and in which an operator follows its remedy.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// longTimeouts keeps a stall of the machine from causing an election or a fencing.
const longTimeouts = "controller.quorum.fetch.timeout.ms=60000\nbroker.session.timeout.ms=60000"

type remedyScene struct {
	t *testing.T
	// first is the controller that has started the cluster, and dir its data directory.
	first *node.Node
	dir   string
	// meanwhile stands in for the brokers. If it is set, it runs repeatedly once the operator has read the remedy.
	meanwhile func()
}

// startScene starts a controller with some flags.
func startScene(t *testing.T, flags string) *remedyScene {
	s := &remedyScene{t: t, dir: t.TempDir()}
	s.startController(flags)
	return s
}

func (s *remedyScene) startController(flags string) {
	s.first, _ = cmdtest.RunNode(s.t, cmdtest.Settings(s.t, longTimeouts, append(strings.Fields(flags), "-d", s.dir)...))
}

// restart starts the controller again, with other flags.
func (s *remedyScene) restart(flags string) {
	cmdtest.StopNode(s.t, s.first)
	s.startController(flags)
}

func (s *remedyScene) addVoter(id int) *node.Node {
	flags := []string{"-i", strconv.Itoa(id), "-d", s.t.TempDir(), "-e", "1/" + s.first.Addr(), "--dummy-catch-up=10ms"}
	voter, _ := cmdtest.RunNode(s.t, cmdtest.Settings(s.t, longTimeouts, flags...))
	harness.Eventually(s.t, time.Minute, "the node votes", func() error {
		if voters := s.image().Voters().Voters; len(voters) < id {
			return fmt.Errorf("the voters are %v", voters)
		}
		return nil
	})
	s.awaitRegistrations()
	return voter
}

// awaitRegistrations waits until all voters have registered, if the metadata.version lets them.
func (s *remedyScene) awaitRegistrations() {
	harness.Eventually(s.t, time.Minute, "the voters have registered", func() error {
		img := s.image()
		for _, voter := range img.Voters().Voters {
			if _, isRegistered := img.Controller(voter.ID); !isRegistered && img.MetadataVersion().HasControllerRegistration() {
				return fmt.Errorf("voter %d has not", voter.ID)
			}
		}
		return nil
	})
}

func (s *remedyScene) image() *image.Image { return s.first.Controller().Image() }

// run runs commands that must succeed.
func (s *remedyScene) run(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		mustRunLine(s.t, s.first.Addr(), line)
	}
}

func (s *remedyScene) send(method, path, format string, args ...any) {
	s.t.Helper()
	cmdtest.NewCluster(s.t, 0, s.first).Send(method, path, format, args...)
}

// register adds a dummy broker. rack is in JSON.
func (s *remedyScene) register(id int32, rack string) {
	s.send("POST", "/register_broker", `{"brokerId": %d, "brokerHost": "h", "brokerPort": %[1]d, "rackId": %s}`, id, rack)
}

func (s *remedyScene) fence(dummies ...int32) {
	for _, id := range dummies {
		s.send("PUT", "/broker_registration_change", `{"brokerId": %d, "fenced": true}`, id)
	}
}

func (s *remedyScene) unfence(dummy int32) {
	s.send("PUT", "/broker_registration_change", `{"brokerId": %d, "fenced": false}`, dummy)
}

// catchUp lets each leader take all its unfenced followers into the ISR.
func (s *remedyScene) catchUp() {
	img := s.image()
	isDown := func(id int32) bool {
		broker, isRegistered := img.Broker(id)
		return !isRegistered || broker.Fenced
	}
	img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		running := slices.DeleteFunc(slices.Clone(p.Replicas), isDown)
		if leader, ok := img.Broker(p.Leader); ok && len(running) > len(p.ISR) {
			// A request that meets another change fails, and the next call repeats it.
			_, _ = s.first.Controller().Handle(s.t.Context(), access.Caller{}, &kmsg.AlterPartitionRequest{
				Version: 2, BrokerID: p.Leader, BrokerEpoch: leader.Epoch,
				Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: t.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{{
					Partition: id, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: running,
				}}}},
			})
		}
		return true
	})
}

func (s *remedyScene) newFakeBroker(id int32) *harness.FakeBroker {
	return harness.NewFakeBroker(s.t, harness.NewFollower(s.first.Log().ClusterID(), id, "broker", s.first.Addr()))
}

// start starts a fake broker, and waits until it is unfenced.
func (s *remedyScene) start(b *harness.FakeBroker) {
	b.Start(s.t)
	b.StartFetching(s.t)
	b.WaitUnfenced(s.t)
}

// startFakeBrokers starts the brokers 101 to 103, which send heartbeats but answer no requests.
func (s *remedyScene) startFakeBrokers() {
	for id := int32(101); id <= 103; id++ {
		harness.StartFakeBrokerOf(s.t, s.first.Log().ClusterID(), id, s.first.Addr())
	}
}

// registerKafka39 registers a broker of Kafka 3.9, and sends one heartbeat for it.
func (s *remedyScene) registerKafka39(id int32) {
	const levelOfKafka39 = 21
	registration := harness.Registration(s.first.Log().ClusterID(), id, "h:1", [16]byte{1}, [16]byte{2})
	for i, feature := range registration.Features {
		if feature.Name == records.FeatureMetadataVersion {
			registration.Features[i].MaxSupportedVersion = levelOfKafka39
		}
	}

	response, err := s.first.Controller().Handle(s.t.Context(), access.Caller{}, registration)
	if err == nil {
		epoch := response.(*kmsg.BrokerRegistrationResponse).BrokerEpoch
		_, err = s.first.Controller().Handle(s.t.Context(), access.Caller{}, harness.Heartbeat(id, epoch))
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// follow pastes the commands of a check's advice in order, except those that contain an alternative. The check must then pass.
func (s *remedyScene) follow(request, code, alternative string) {
	s.t.Helper()
	advice := awaitAdvice(s.t, s.first.Addr(), request, code, "`yakt ")
	s.t.Log(advice)
	defer s.simulateBrokers()()

	for _, command := range commandsInOutput(advice) {
		if alternative == "" || !strings.Contains(command, alternative) {
			s.paste(strings.Replace(command, "=N ", "=2 ", 1)) // Only the operator knows the value in the brokers' files.
		}
	}

	harness.Eventually(s.t, time.Minute, code+" passes", func() error {
		advice, err := adviceOf(s.t, s.first.Addr(), request, code)
		if advice != "" {
			return fmt.Errorf("it still says %q", advice)
		}
		return err
	})
}

// paste runs a printed command, which must succeed. After a preview or an explanation, it agrees to the change that those offer.
func (s *remedyScene) paste(command string) {
	s.t.Helper()
	line := parsePasted(s.t, command)
	if flagOf(line, "server") != s.first.Addr() {
		s.t.Fatalf("`%s` would reach another cluster", command)
	}

	output, err := paste(s.t, command)
	s.t.Logf("$ %s\n%s", command, output)
	offered := slices.DeleteFunc(commandsInOutput(output), func(next string) bool { return !strings.Contains(next, " --yes") })
	switch onlyShows := isDryRun(line) || line.Selected().Name == "why"; {
	case onlyShows && len(offered) > 0:
		s.paste(offered[0])
	case onlyShows && strings.Contains(output, "add --yes"):
		s.paste(command + " --yes")
	case err != nil:
		s.t.Fatalf("`%s` fails", command)
	}
	s.awaitRegistrations()
}

// simulateBrokers calls meanwhile in the background until stop is called.
func (s *remedyScene) simulateBrokers() (stop func()) {
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for s.meanwhile != nil {
			select {
			case <-stopping:
				return
			case <-time.After(20 * time.Millisecond):
				s.meanwhile()
			}
		}
	}()
	return func() {
		close(stopping)
		<-stopped
	}
}
