package install

// This file runs compose.yaml and docs/deploy/combined.compose.yaml, with Apache's brokers in containers.

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v2"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// copyComposeFile puts compose.yaml into the operator's directory. It also gives the image the names that Compose would
// build, because that build needs a registry and a proxy for Go's modules.
func (o *operator) copyComposeFile() {
	o.t.Helper()
	run(o.t, "", "cp", "../../compose.yaml", o.dir)
	o.sh("for n in 1 2 3; do docker tag yakt yakt-controller-$n; done")
}

// checkController waits until the controller at a published port has three voters and a topic.
func (o *operator) checkController(port int, topic string) {
	o.t.Helper()
	await(o.t, fmt.Sprint("the controller at ", port, " has all voters and ", topic), func() error {
		return o.compareMetadata(fmt.Sprint("http://localhost:", port), 3, []string{topic})
	})
}

// compareMetadata returns an error unless a controller has a number of voters and some topics.
func (o *operator) compareMetadata(url string, voters int, topics []string) error {
	body, err := o.get(url + "/get_metadata")
	if err != nil {
		return err
	}
	var metadata harness.Metadata
	if err := json.Unmarshal(body, &metadata); err != nil {
		return err
	}

	if len(metadata.Voters) != voters {
		return fmt.Errorf("it has %d voters", len(metadata.Voters))
	}
	for _, name := range topics {
		if _, ok := metadata.Topic(name); !ok {
			return fmt.Errorf("it lacks the topic %s", name)
		}
	}
	return nil
}

// withClient repeats a function until it succeeds. Each attempt gets a new client of the broker at an address.
func (o *operator) withClient(broker, name string, f func(context.Context, *kgo.Client) error) {
	o.t.Helper()
	await(o.t, name, func() error {
		client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.Dialer(o.rig.Dial))
		if err != nil {
			return err
		}
		defer client.Close()

		ctx, cancel := context.WithTimeout(o.t.Context(), 2*requestTimeout)
		defer cancel()
		return f(ctx, client)
	})
}

// fillTopic creates a topic unless it exists, and writes its name into it as a record, with acks=all.
func (o *operator) fillTopic(broker, topic string, replicas int16) {
	o.t.Helper()
	o.withClient(broker, "a record is written to "+topic, func(ctx context.Context, client *kgo.Client) error {
		// An earlier attempt may have created it. Without the topic, the write fails.
		_, createErr := kadm.NewClient(client).CreateTopic(ctx, 1, replicas, nil, topic)
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(topic)}).FirstErr(); err != nil {
			return fmt.Errorf("%w; the topic's creation has returned %v", err, createErr)
		}
		return nil
	})
}

// checkTopics reads back what fillTopic has written.
func (o *operator) checkTopics(broker string, topics ...string) {
	o.t.Helper()
	o.withClient(broker, fmt.Sprint("the records of ", topics, " are read"), func(ctx context.Context, client *kgo.Client) error {
		client.AddConsumeTopics(topics...)
		missing := slices.Clone(topics)
		for len(missing) > 0 && ctx.Err() == nil {
			for _, record := range client.PollFetches(ctx).Records() {
				missing = slices.DeleteFunc(missing, func(topic string) bool { return topic == string(record.Value) })
			}
		}
		if len(missing) > 0 {
			return fmt.Errorf("%v have no record", missing)
		}
		return nil
	})
}

func TestComposeRunsAClusterThatSurvivesALostVolume(t *testing.T) {
	tier.Soak(t, "containers")
	o := startDocker(t)
	o.buildKafka()
	o.copyComposeFile()
	// The rig's image has the class of this script, but not the script.
	o.sh(`mkdir bin
		echo 'docker run --rm --network host ` + kafkaImage + ` kafka org.apache.kafka.tools.TopicCommand "$@"' >bin/kafka-topics.sh
		chmod +x bin/kafka-topics.sh`)
	// On a busy machine, three JVMs need longer than compose.yaml allows.
	write(t, filepath.Join(o.dir, "compose.override.yaml"), `services:
  broker-1: &patient {healthcheck: {start_period: 10m}}
  broker-2: *patient
  broker-3: *patient
`)

	o.sh("docker compose up --detach controller-1")
	o.page("http://localhost:19093/livez")
	o.refused("docker compose exec controller-1 yakt probe", "controller-2")

	// `yakt status` fails until the brokers have created the new topic's replicas.
	commands, status, _ := strings.Cut(manual(t, "install/package.md", "Compose", 0), "\ndocker compose exec")
	o.sh(commands)
	o.retry("docker compose exec" + status)
	mustContain(t, o.page("http://localhost:19093/"), "<title>")
	o.fillTopic("localhost:19092", "hello", 3)

	// The first controller has started the cluster, and must not start another.
	o.sh(`docker compose kill controller-1
		docker compose rm --force controller-1
		docker volume rm yakt_controller-1
		docker compose up --wait controller-1`)
	mustContain(t, o.sh("docker compose logs controller-1"), dataDir+" (new)")
	for _, port := range []int{19093, 29093, 39093} {
		o.checkController(port, "hello")
	}
	o.checkTopics("localhost:29092", "hello")
}

func TestImageTakesOverTheVolumesOfApachesControllers(t *testing.T) {
	tier.Soak(t, "containers")
	o := startDocker(t)
	o.buildKafka()
	o.copyComposeFile()
	o.sh(`for n in 1 2 3; do docker tag ` + kafkaImage + ` yakt-controller-$n; done
		docker compose up --detach controller-1 controller-2 controller-3
		docker compose up --detach --no-deps broker-1`) // Apache's image has no health check to wait for.
	o.fillTopic("localhost:19092", "of-apache", 1)
	topics := []string{"of-apache"}

	// Compose reads this file beside compose.yaml. Only containers that are created anew get the variable.
	write(t, filepath.Join(o.dir, "compose.override.yaml"), `services:
  controller-1: &take-over {environment: {YAKT_TAKE_OVER: "true"}}
  controller-2: *take-over
  controller-3: *take-over
`)
	for _, service := range []string{"controller-1", "controller-2", "controller-3"} {
		o.sh("docker compose stop --timeout 60 " + service + "; docker tag yakt yakt-" + service)
		o.refused("docker compose --file compose.yaml run --rm -T "+service, "YAKT_TAKE_OVER=true")
		o.sh("docker compose up --wait " + service)

		topics = append(topics, "after-"+service)
		o.fillTopic("localhost:19092", "after-"+service, 1)
	}

	o.sh("docker compose kill controller-1; docker compose up --wait controller-1") // The variable can stay.
	for _, port := range []int{19093, 29093, 39093} {
		o.checkController(port, "of-apache")
	}
	o.checkTopics("localhost:19092", topics...)
}

func TestCombinedNodesOfComposeMoveToYAKtAndBack(t *testing.T) {
	tier.Soak(t, "containers")
	const page, broker = "migrate/combined-nodes.md", "localhost:29092"
	o := startDocker(t)
	o.buildKafka()
	run(t, "", "cp", "testdata/docker-compose.yml", "../../docs/deploy/combined.compose.yaml", o.dir)
	o.sh("docker compose up --detach")
	o.fillTopic(broker, "of-apache", 3)

	o.sh(manual(t, page, "With Docker Compose", 0))
	o.fillTopic(broker, "of-yakt", 3)
	o.checkController(19093, "of-yakt")

	// A broker that has lost its controllers hangs until Docker kills it.
	o.sh("docker compose stop --timeout 240")
	if codes := o.sh("docker inspect --format '{{.State.ExitCode}}' kafka-1 kafka-2 kafka-3"); strings.Contains(codes, "137") {
		t.Errorf("Docker has killed a combined node; their exit codes are\n%s", codes)
	}
	o.sh("docker compose down; docker compose up --wait")
	o.fillTopic(broker, "after-a-restart", 3)
	o.checkController(29093, "after-a-restart")

	o.sh(manual(t, page, "With Docker Compose", 1))
	o.fillTopic(broker, "of-apache-again", 3)
	o.checkTopics(broker, "of-apache", "of-yakt", "after-a-restart", "of-apache-again")
}

// composeService is what a Compose file says about the order in which a service starts and stops.
type composeService struct {
	DependsOn map[string]struct{ Condition string } `yaml:"depends_on"`
}

func servicesOf(t *testing.T, file string) map[string]composeService {
	t.Helper()
	var content struct{ Services map[string]composeService }
	if err := yaml.Unmarshal([]byte(read(t, file)), &content); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return content.Services
}

// TestComposeStopsCombinedNodesBeforeYAKt needs no Docker. Compose stops a service before those that it depends on, and a
// broker without controllers hangs until it is killed. A stricter condition would keep Kafka from starting, because a node
// of YAKt that waits to take over is healthy only once Kafka runs.
func TestComposeStopsCombinedNodesBeforeYAKt(t *testing.T) {
	kafkaNodes := servicesOf(t, "testdata/docker-compose.yml")
	services := servicesOf(t, "../../docs/deploy/combined.compose.yaml")

	var yaktNodes []string
	for name := range services {
		if _, isKafka := kafkaNodes[name]; !isKafka {
			yaktNodes = append(yaktNodes, name)
		}
	}
	if len(kafkaNodes) == 0 || len(yaktNodes) == 0 {
		t.Fatalf("found %d services of Kafka and %d of YAKt", len(kafkaNodes), len(yaktNodes))
	}

	for kafka := range kafkaNodes {
		for _, yakt := range yaktNodes {
			if condition := services[kafka].DependsOn[yakt].Condition; condition != "service_started" {
				t.Errorf("%s depends on %s with the condition %q, want service_started", kafka, yakt, condition)
			}
		}
	}
}
