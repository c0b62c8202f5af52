package resources

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/controller"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// cluster runs commands against a node with the dummy brokers 101 to 103.
type cluster struct {
	t          *testing.T
	controller *controller.Controller
	addr       string
	// flags are added to each command.
	flags []string
}

func newCluster(t *testing.T, settings config.Settings) *cluster {
	settings.DataDir = t.TempDir()
	n, addr := cmdtest.RunNode(t, settings)
	cmdtest.NewCluster(t, 3, n)
	return &cluster{t: t, controller: n.Controller(), addr: addr, flags: []string{"--server", addr}}
}

// run returns the standard output of a command line.
func (c *cluster) run(args ...string) (string, error) {
	groups := map[string]any{
		"topics": new(Topics), "brokers": new(Brokers), "acls": new(ACLs), "quotas": new(Quotas), "users": new(Users),
		"features": new(Features), "reassign": new(Reassign), "disks": new(ListDisks),
	}
	// A parser for all groups takes longer to build than a command takes to run.
	group := kong.DynamicCommand(args[0], "", "", groups[args[0]])
	line, err := kong.Must(new(struct{}), group, kong.Vars{"server_help": ""}).Parse(slices.Concat(args, c.flags))
	if err != nil {
		c.t.Fatal(err)
	}

	var stdout strings.Builder
	err = cli.Execute(c.t.Context(), line.Selected().Target.Addr().Interface().(cli.Command), &stdout, io.Discard, cli.Verbatim)
	return stdout.String(), err
}

// wantRows runs a command that must succeed, and print each of some rows, whatever their alignment.
func (c *cluster) wantRows(line string, rows ...string) string {
	c.t.Helper()
	out, err := c.run(strings.Fields(line)...)
	var printed []string
	for row := range strings.Lines(out) {
		printed = append(printed, strings.Join(strings.Fields(row), " "))
	}
	isMissing := func(row string) bool { return !slices.Contains(printed, row) }
	if err != nil || slices.ContainsFunc(rows, isMissing) {
		c.t.Fatalf("%s: want the rows %q, got %v and\n%s", line, rows, err, out)
	}
	return out
}

func (c *cluster) decode(line string, result any) {
	c.t.Helper()
	if err := json.Unmarshal([]byte(c.wantRows(line+" --json")), result); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) wantTopics(n int) {
	c.t.Helper()
	if got := c.controller.Image().NumTopics(); got != n {
		c.t.Fatalf("there are %d topics, want %d", got, n)
	}
}

func TestTopicsAreCreatedListedDescribedAndDeleted(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics list --json", `"topics": []`)
	c.wantRows("topics list", "Found no topics at "+c.addr+".")
	c.wantRows("topics create orders -p 2 -r 3 -c cleanup.policy=compact,delete", "orders created 2 3")
	c.wantRows("topics create returns --partitions 2 --replication-factor 3 --config retention.ms=1000", "returns created 2 3")
	c.wantRows("topics", "NAME PARTITIONS REPLICAS STATE", "orders 2 3 ok", "returns 2 3 ok")
	c.wantRows("topics describe orders", "NAME orders", "cleanup.policy compact,delete", "PARTITION LEADER EPOCH REPLICAS ISR ELR STATE SIZE DISK")

	var described struct {
		Partitions []struct{ Directories []string }
	}
	if c.decode("topics describe orders", &described); len(described.Partitions) != 2 || len(described.Partitions[1].Directories) != 3 {
		t.Errorf("the JSON lacks fields of the API: %+v", described)
	}
	var listed struct{ Topics []struct{ Name string } }
	if c.decode("topics list --search ord", &listed); len(listed.Topics) != 1 || listed.Topics[0].Name != "orders" {
		t.Errorf("the search has found %+v", listed)
	}
	var brokers struct{ Brokers []struct{ NumReplicas int } }
	if c.decode("brokers", &brokers); len(brokers.Brokers) != 3 || brokers.Brokers[0].NumReplicas != 4 {
		t.Errorf("the brokers are %+v", brokers)
	}
	if out := c.wantRows("brokers", "ID STATE RACK REPLICAS LEADERS LISTENERS MAINTENANCE"); strings.Count(out, "active(dummy)") != 3 {
		t.Errorf("want three active brokers, got\n%s", out)
	}

	_, err := c.run("topics", "delete", "orders")
	cmdtest.CheckRefused(t, err, "--yes")
	c.wantTopics(2)
	c.wantRows("topics delete orders --yes", "orders deleted")
	c.wantTopics(1)
}

func TestDeletionWithIfExistsSkipsOnlyMissingTopics(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders")

	c.wantRows("topics delete gone --if-exists", "There is nothing to change.", "Warning: topic gone does not exist.")
	c.wantRows("topics delete gone orders --if-exists --dry-run", "delete topic orders")
	c.wantRefusal("topics delete gone orders --if-exists", "add --yes to delete orders")
	c.wantRefusal("topics delete gone --yes", "topic gone:")
	c.wantTopics(1)

	c.wantRows("topics delete gone orders --if-exists --yes", "orders deleted", "gone missing")
	c.wantTopics(0)
	var result struct{ Topics, Missing []string }
	if c.decode("topics delete orders --if-exists --yes", &result); len(result.Topics) > 0 || !slices.Equal(result.Missing, []string{"orders"}) {
		t.Errorf("the JSON is %+v", result)
	}

	c.flags = []string{"--server", harness.FreeAddr(t)}
	c.wantRefusal("topics delete orders --if-exists --yes", "nothing listens")
}

func TestInternalTopicIsMarkedAndItsDeletionWarns(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create __consumer_offsets -p 2 -r 3")
	c.wantRows("topics", "__consumer_offsets 2 3 ok (internal topic)")

	preview, err := c.run("topics", "delete", "orders", "__consumer_offsets")
	cmdtest.CheckRefused(t, err, "--yes")
	if all := preview + err.Error(); strings.Count(all, "committed offsets") != 1 {
		t.Errorf("want the risk once, got\n%s", all)
	}
	if out := c.wantRows("topics delete __consumer_offsets --yes"); !strings.Contains(out, "committed offsets") {
		t.Errorf("want a warning, got\n%s", out)
	}
}

func TestRefusedTopicDoesNotStopTheOthers(t *testing.T) {
	c := newCluster(t, config.Default())
	out, err := c.run("topics", "create", "a", "b/c", "a", "d")
	cmdtest.CheckRefused(t, err, "topic b/c:", "topic a:")
	if c.wantTopics(2); strings.Count(out, "created") != 2 {
		t.Errorf("want two created topics, got\n%s", out)
	}

	// None of these names may select another topic or route.
	for _, name := range []string{"", ".", "..", "a/", "a?x", "a#x", "x/../a", "%61", "../brokers/101"} {
		for _, args := range [][]string{{"topics", "describe", name}, {"topics", "delete", name, "--yes"}} {
			if _, err := c.run(args...); err == nil || !strings.Contains(strings.ToLower(err.Error()), "topic") {
				t.Errorf("%q: got %v", args, err)
			}
		}
	}
	for _, configs := range []string{"-c retention.ms", "-c =1", "-c retention.ms=1 -c retention.ms=2"} {
		_, err := c.run(strings.Fields("topics create e " + configs)...)
		cmdtest.CheckRefused(t, err, "--topic-config")
	}
	c.wantTopics(2)
}

func TestCommandsLogInToASecuredCluster(t *testing.T) {
	ca := harness.NewCA(t)
	c := newCluster(t, cmdtest.Settings(t, strings.Join(append(ca.Stores(t, "controller"),
		"listener.security.protocol.map=CONTROLLER:SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512"), "\n"),
		"--add-scram", "SCRAM-SHA-512=[name=admin,password=secret]"))
	_, err := c.run("topics", "create", "orders")
	cmdtest.CheckRefused(t, err, "--command-config")

	file := filepath.Join(t.TempDir(), "client.properties")
	properties := append(ca.Stores(t, "admin"), "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512",
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="secret";`)
	if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	c.flags = []string{"--server", "https://" + c.addr, "--command-config", file}
	c.wantRows("topics create orders", "orders created 1 3")
	c.wantRows("topics list", "orders 1 3 ok")
	c.wantRows("brokers")
	c.wantRows("topics delete orders --yes", "orders deleted")
}

// serve returns the address of a mock controller.
func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestChangeIsRepeatedOnlyIfItHadNoEffect(t *testing.T) {
	tier.Gate(t)
	c := newCluster(t, config.Default())
	withoutLeader := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"detail": "There is no leader."}`, http.StatusServiceUnavailable)
	})
	c.flags = []string{"--server", harness.FreeAddr(t) + "," + withoutLeader + "," + c.addr}
	c.wantRows("topics create a b", "a created 1 3", "b created 1 3")

	// This server closes each connection as soon as a request begins to arrive.
	crashing := httptest.NewUnstartedServer(nil)
	crashing.Config.ConnState = func(conn net.Conn, state http.ConnState) {
		if state == http.StateNew {
			conn.Read(make([]byte, 1))
			conn.Close()
		}
	}
	crashing.Start()
	defer crashing.Close()
	c.flags = []string{"--server", crashing.Listener.Addr().String() + "," + c.addr}
	_, err := c.run("topics", "delete", "a", "b", "--yes")
	cmdtest.CheckRefused(t, err, "may have been applied", "not attempted after that failure: b")
	c.wantTopics(2)
}

func TestListsHaveAllPages(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) {
		pages := map[string]string{
			"":    `{"topics": [{"name": "first", "state": "ok"}], "next": "a&b"}`,
			"a&b": `{"topics": [{"name": "last\t\u001b", "state": "ok"}], "next": null}`,
		}
		io.WriteString(w, pages[r.URL.Query().Get("after")])
	})
	c := &cluster{t: t, flags: []string{"--server", addr}}
	c.wantRows("topics list", "first 0 0 ok", `last\t\x1b 0 0 ok`)
}

func TestDeletionWithoutThePermissionIsNotOffered(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	c.wantRows("topics create orders")
	c.wantRows("acls create --allow-principal ANONYMOUS --operation describe --topic orders --cluster --yes")
	c.wantRefusal("topics delete orders", "DELETE")
	c.wantRefusal("topics delete orders --dry-run", "DELETE")
}

func TestDeletionOfTopicsIsCheckedBeforeItIsOffered(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	c.wantRows("topics create orders")
	c.wantRows("topics delete orders --dry-run --yes", "Not applied. The command would:", "delete topic orders")
	c.wantRefusal("topics delete orders gone --dry-run", "topic gone:")
	c.wantRefusal("topics delete gone orders", "topic gone:", "add --yes to delete orders")
	for _, name := range []string{"gone", "shop.*"} {
		if _, err := c.run("topics", "delete", name); err == nil || strings.Contains(err.Error(), "--yes") {
			t.Errorf("%s: want a refusal without an offer, got %v", name, err)
		}
	}

	// The caller keeps Delete on the cluster.
	c.wantRows("acls create --deny-principal ANONYMOUS --operation describe --topic orders --yes")
	c.wantRows("topics delete orders --dry-run", "delete topic orders")
	c.wantRefusal("topics delete orders", "add --yes to delete orders")
	c.wantTopics(1)
	c.wantRows("topics delete orders --yes", "orders deleted")
}
