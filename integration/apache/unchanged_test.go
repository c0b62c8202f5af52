package apache

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestPlainWithoutTLSMigratesUnchanged has each controller in a network namespace of its own, so no
// password stays on one machine.
func TestPlainWithoutTLSMigratesUnchanged(t *testing.T) {
	tier.Soak(t, "migrations")
	needJava(t)
	network, err := harness.StartNetwork(t, 3)
	if err != nil {
		tier.Lacks(t, tier.Namespaces, "cannot separate the controllers: %v", err)
	}
	const module = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
	properties := func(user string) []string {
		return []string{
			"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.controller.plain." + module + fmt.Sprintf(`username="%s" password="%[1]s-secret" `, user) +
				`user_controller="controller-secret" user_broker="broker-secret" user_admin="admin-secret";`,
		}
	}
	admin := filepath.Join(harness.TempDir(t), "admin.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
		module + `username="admin" password="admin-secret";`
	if err := os.WriteFile(admin, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	harness.Binary(t)
	c := &movingCluster{Controllers: Apache{
		Version: Current, JVM: []string{shortLivedFlags}, Network: network,
		Properties: append(properties("controller"), harness.SteadyLeader),
		Login:      harness.Login{}.WithPlain("admin", "admin-secret"),
	}.Start(t)}
	c.WaitInSync(t)
	broker := c.StartBroker(t, 101, properties("broker")...)
	broker.login = harness.Login{}
	broker.WaitServing(t)
	page := runYakt(t, "migrate", "check", "--from", c.Addrs[0], "--config", c.fileOf(0), "--command-config", admin)
	if !strings.Contains(page, "READY. YAKt can take over this cluster.") {
		t.Fatal(page)
	}
	for i := range 3 {
		c.Process(i).Kill()
	}
	work := harness.TempDir(t)
	dir := func(i int) string { return filepath.Join(work, strconv.Itoa(i+1)) }
	move := func(i int) []string { return []string{"in", c.Dirs[i], "-a", c.Addrs[i], "-d", dir(i)} }
	source := furthest(t, c.Dirs, move)
	runYakt(t, slices.Concat([]string{"migrate"}, move(source), []string{"--yes"})...)
	for _, i := range []int{source, (source + 1) % 3, (source + 2) % 3} {
		if i != source {
			runYakt(t, "migrate", "seal", c.Dirs[i])
		}
		cmd := network.Command(i, harness.Binary(t), "server", "--config", c.fileOf(i), "-d", dir(i))
		waitOutput(t, harness.StartProcess(t, fmt.Sprint("YAKt ", i+1), cmd), "PLAIN without TLS")
	}
	c.WaitInSync(t)
	client := kadm.NewClient(broker.Client(t))
	harness.Eventually(t, 2*time.Minute, "the broker gets a new topic", func() error {
		_, _ = client.CreateTopic(t.Context(), 1, 1, nil, "after") // an earlier attempt may have done it
		topics, err := client.ListTopics(t.Context(), "after")
		if err == nil {
			err = topics.Error()
		}
		return err
	})
	broker.CheckUp(t)
}
