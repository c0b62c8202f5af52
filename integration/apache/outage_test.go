package apache

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// The ways in which a client of the matrix bootstraps.
const (
	// atTheBroker is the oracle. It shows that the library and its program can recover at all.
	atTheBroker     = "AtTheBroker"
	direct          = "Direct"
	atForwardedPort = "Forwarded"
)

// roles are those of each library, and extraRoles those of some. The README in hostDir describes them.
var (
	roles      = []string{"Producer", "IdleProducer", "Consumer", "Admin"}
	extraRoles = map[string][]string{
		"java-3.9": {"IdleProducerWithAcks1"},
		"java-4.4": {"IdleProducerWithAcks1"},
		"sarama":   {"AdminWithoutFullMetadata"},
	}
)

// impossible has patterns of the checks that no answer of YAKt lets a client pass, unless an admin client on the direct route fails or
// waits instead. "Clients in an outage" in docs/reference/configuration.md tells users of them.
var impossible = []string{
	// These send the same requests as an admin client on the direct route, which needs the controller as the only node of a new
	// cluster. They do not return to their bootstrap address.
	"StartedBeforeTheFirstBroker/Afterwards/kafka-python/Consumer/Forwarded",
	"StartedBeforeTheFirstBroker/Afterwards/kafka-python/IdleProducer/Forwarded",
	"StartedBeforeTheFirstBroker/Afterwards/kafka-python/Admin/Forwarded",
	"StartedBeforeTheFirstBroker/Afterwards/java-3.9/Admin/Forwarded",

	// Sarama returns there only while it retries a refresh, so it passes only if the broker starts quickly.
	"StartedBeforeTheFirstBroker/Afterwards/sarama/Admin*/Forwarded",

	// These know only the broker, and do not ask YAKt again.
	"StartedBeforeTheOutage/WithoutBrokers/java-3.9/Admin/Direct",
	"StartedBeforeTheOutage/WithoutBrokers/kafka-python/Admin/Direct",

	// KafkaJS rejects a response in which any partition has no leader.
	"Started*Outage/WithoutBrokers/kafkajs/Admin/Direct",
}

// cell is one client of the matrix.
type cell struct {
	*hostedClient
	library, role, route string
}

// check runs a subtest for the cell, unless it is impossible.
func (c cell) check(t *testing.T, expect func(*testing.T)) {
	name := path.Join(c.library, c.role, c.route)
	_, stage, _ := strings.Cut(t.Name(), "/")
	matches := func(pattern string) bool {
		matched, _ := path.Match(pattern, path.Join(stage, name))
		return matched
	}
	if !slices.ContainsFunc(impossible, matches) {
		t.Run(name, expect)
	}
}

// TestClientsRideOutAnOutage starts each role of each library on each route: before the first broker, before an outage of all
// brokers, and during it. Each client must work once the broker serves. Admin clients that reach the controller must also work
// before the first broker.
func TestClientsRideOutAnOutage(t *testing.T) {
	tier.Soak(t, "bootstrap")
	runOutageMatrix(t, false)
}

// TestAdminClientsWorkInAnOutageIfTheControllerIsListed is the same with --list-controller, for the clients that reach the
// controller. Admin clients must then work during the outage too.
func TestAdminClientsWorkInAnOutageIfTheControllerIsListed(t *testing.T) {
	tier.Soak(t, "bootstrap")
	runOutageMatrix(t, true)
}

// runOutageMatrix runs all cells at once, in one cluster. A subtest only reads the reports of its cell.
func runOutageMatrix(t *testing.T, listsController bool) {
	needJava(t)
	var flags []string
	if listsController {
		flags = []string{harness.ListController}
	}
	cluster := startOutageCluster(t, startOutageNetwork(t), flags...)
	forwardedPort := startRelayAt(t, outsideAddr(t, cluster.network), cluster.controller.Addr).addr
	near, far := map[string]*clientHost{}, map[string]*clientHost{}
	for library, command := range hostCommands {
		program := command(t)
		near[library] = cluster.startHost(t, library, program, nearHost)
		if !listsController {
			far[library] = cluster.startHost(t, library, program, farHost)
		}
	}

	startCells := func(when string) (cells []cell) {
		for _, library := range slices.Sorted(maps.Keys(hostCommands)) {
			for _, role := range slices.Concat(roles, extraRoles[library]) {
				start := func(route string, host *clientHost, bootstrap string) {
					id := strings.Join([]string{when, library, role, route}, "-")
					cells = append(cells, cell{host.startClient(t, id, role, bootstrap), library, role, route})
				}
				start(direct, near[library], cluster.controller.Addr)
				if !listsController {
					start(atTheBroker, near[library], cluster.broker.Addr)
					start(atForwardedPort, far[library], forwardedPort)
				}
			}
		}
		for _, c := range cells {
			waitForReport(t, c.hostedClient, "started", time.Now().Add(applicationTimeout))
		}
		return cells
	}

	first := startCells("first")
	t.Run("StartedBeforeTheFirstBroker/WithoutBrokers", func(t *testing.T) { expectAdminsToWork(t, first, true) })
	forgetReports(first)
	cluster.startBroker(t)
	t.Run("StartedBeforeTheFirstBroker/Afterwards", func(t *testing.T) { expectAllToWork(t, first) })

	before := startCells("before")
	t.Run("StartedBeforeTheOutage/Beforehand", func(t *testing.T) { expectAllToWork(t, before) })

	cluster.registerDeadBroker(t)
	cluster.killBroker(t)
	during := startCells("during")
	forgetReports(before)
	if listsController {
		t.Run("StartedDuringTheOutage/WithoutBrokers", func(t *testing.T) { expectAdminsToWork(t, during, true) })
		t.Run("StartedBeforeTheOutage/WithoutBrokers", func(t *testing.T) { expectAdminsToWork(t, before, false) })
	}

	forgetReports(before)
	forgetReports(during)
	cluster.startBroker(t)
	t.Run("StartedDuringTheOutage/Afterwards", func(t *testing.T) { expectAllToWork(t, during) })
	t.Run("StartedBeforeTheOutage/Afterwards", func(t *testing.T) { expectAllToWork(t, before) })
}

// TestManyLibrdkafkaConsumersRideOutAnOutage starts 1,500 consumers before the first broker, and 1,500 during an outage. One hangs
// if it asks the controller for its topic, and a response of the broker arrives first. A proxy delays the controller's response, so
// that even a broker that has just started wins this race.
func TestManyLibrdkafkaConsumersRideOutAnOutage(t *testing.T) {
	tier.Soak(t, "bootstrap")
	needJava(t)
	const clusters, consumersAtOnce = 5, 300

	for i := range clusters {
		t.Run(fmt.Sprint("Cluster", i+1), func(t *testing.T) {
			network := startOutageNetwork(t)
			proxy := outsideAddr(t, network)
			startSlowProxy(t, proxy, network.Addr(controllerHost), "consumed", 3*time.Second)
			cluster := startOutageCluster(t, network, "--advertise", proxy)

			race := func(when string) {
				host := cluster.startHost(t, "librdkafka", hostCommands["librdkafka"](t), nearHost)
				defer host.process.Kill()

				var consumers []*hostedClient
				for j := range consumersAtOnce {
					consumer := host.startClient(t, fmt.Sprint(when, "-", j), "Consumer", proxy)
					waitForReport(t, consumer, "started", time.Now().Add(applicationTimeout))
					consumers = append(consumers, consumer)
				}

				cluster.startBroker(t)
				deadline := time.Now().Add(applicationTimeout)
				for _, consumer := range consumers {
					if err := consumer.waitFor("ok", deadline); err != nil {
						t.Error(err)
					}
				}
			}

			race("first")
			cluster.killBroker(t)
			race("during")
		})
	}
}

func forgetReports(cells []cell) {
	for _, c := range cells {
		c.forgetReports()
	}
}

// expectAllToWork waits for a success of each cell.
func expectAllToWork(t *testing.T, cells []cell) {
	deadline := time.Now().Add(applicationTimeout)
	for _, c := range cells {
		c.check(t, func(t *testing.T) { waitForReport(t, c.hostedClient, "ok", deadline) })
	}
}

// expectAdminsToWork waits for a success of each admin client that can reach the controller. New ones must not fail before.
func expectAdminsToWork(t *testing.T, cells []cell, areNew bool) {
	deadline := time.Now().Add(applicationTimeout)
	for _, c := range cells {
		if !strings.HasPrefix(c.role, "Admin") || c.route != direct {
			continue
		}
		c.check(t, func(t *testing.T) {
			waitForReport(t, c.hostedClient, "ok", deadline)
			if !areNew {
				return
			}
			if reports := c.reports(); !slices.Equal(reports[:2], []string{"started", "ok"}) {
				t.Errorf("got %q, want a success at the first attempt", slices.Compact(reports))
			}
		})
	}
}

func waitForReport(t *testing.T, c *hostedClient, want string, deadline time.Time) {
	t.Helper()
	if err := c.waitFor(want, deadline); err != nil {
		t.Fatal(err)
	}
}
