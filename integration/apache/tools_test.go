package apache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// propagationTimeout limits the time until a tool shows the change that the previous tool made.
const propagationTimeout = time.Minute

// TestToolsPrintTheSameAsWithApache runs the same tools three times: against a cluster
// with Apache's controller, against a broker of YAKt's cluster, and against YAKt itself. The
// outputs must be the same. The test ignores IDs, ports, times and the known differences in the
// script.
func TestToolsPrintTheSameAsWithApache(t *testing.T) {
	tier.Soak(t, "tools")
	t.Parallel()
	tools := OpenToolbox(t)
	var expected [2][]string // outputs of bothBrokersUp and oneBrokerDown
	t.Run("Apache", func(t *testing.T) {
		id := "AAAAAAAAQACAAAAAAAAAAA"
		c := startCluster(t, tools, id, startController(t, tools, id, authorized...), nil)
		apache := &route{name: "Apache", cluster: c, broker: c.brokers[0].Addr}
		expected[0] = apache.runScript(t, tools, bothBrokersUp, nil)
		c.brokers[1].Stop(t)
		expected[1] = apache.runScript(t, tools, oneBrokerDown, nil)
	})
	if t.Failed() {
		return
	}
	y := harness.StartYakt(t, harness.WithKafkasDefaults("--metadata-version", latestLevel, "--config", propertiesFile(t, authorized...))...)
	c := startCluster(t, tools, y.ClusterID, y.Addr, y)
	routes := []*route{
		{name: throughBroker, cluster: c, broker: c.brokers[0].Addr},
		{name: throughYakt, cluster: c, broker: y.Addr},
	}
	for _, r := range routes {
		t.Run(r.name, func(t *testing.T) { r.runScript(t, tools, bothBrokersUp, expected[0]) })
	}
	t.Run("Clients", func(t *testing.T) { clients(t, y, c.brokers[0]) })
	c.brokers[1].Stop(t)
	for _, r := range routes {
		t.Run(r.name+"WithABrokerDown", func(t *testing.T) {
			r.runScript(t, tools, oneBrokerDown, expected[1])
		})
	}
}

// authorized are properties of each controller and broker. They turn on authorization, without
// which there are no ACLs. The tools may do everything.
var authorized = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:ANONYMOUS",
}

// Names of the two routes to YAKt.
const (
	throughBroker = "ThroughABroker"
	throughYakt   = "ThroughYAKt"
)

// cluster has two brokers and one controller, which is YAKt or Apache's.
type cluster struct {
	id, controller string
	brokers        []*Broker
}

// startCluster starts brokers 101 and 102 for a running controller and waits until both serve
// clients.
func startCluster(t *testing.T, tools *Toolbox, id, controller string, yakt *harness.Yakt) *cluster {
	t.Helper()
	c := &cluster{id: id, controller: controller}
	properties := append([]string{
		"share.coordinator.state.topic.replication.factor=1",
		"share.coordinator.state.topic.min.isr=1",
		"share.coordinator.state.topic.num.partitions=5",
	}, authorized...)
	for _, broker := range []int32{101, 102} {
		b := newBroker(t, Current, broker, "controller.quorum.bootstrap.servers="+controller, properties...)
		b.yakt = yakt
		tools.MustRun(t, storageTool, "format", "-t", id, "-c", b.file)
		b.Start(t)
		c.brokers = append(c.brokers, b)
	}
	for _, b := range c.brokers {
		b.WaitServing(t)
	}
	return c
}

// waitApplied waits until the running brokers have applied all records that are committed now.
func (c *cluster) waitApplied(t *testing.T) {
	t.Helper()
	quorum, err := (&Controllers{Addrs: []string{c.controller}}).Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range c.brokers {
		select {
		case <-b.process.Exited():
			continue
		default:
		}
		harness.Eventually(t, propagationTimeout, fmt.Sprintf("broker %d has applied the log", b.ID), func() error {
			last, err := lastApplied(t.Context(), b)
			if err == nil && last+1 < quorum.HighWatermark {
				err = fmt.Errorf("it is at offset %d of %d", last, quorum.HighWatermark)
			}
			return err
		})
	}
}

// lastApplied returns the offset of a broker's image. Brokers report it as the epoch of features.
func lastApplied(ctx context.Context, b *Broker) (int64, error) {
	conn, err := harness.DialKafka(ctx, b.Addr, "applied")
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 3, "test", "1"
	resp, err := conn.Request(req)
	if err != nil {
		return 0, err
	}
	return resp.(*kmsg.ApiVersionsResponse).FinalizedFeaturesEpoch, nil
}

// route is one way to reach a cluster. The tools get the address as --bootstrap-server.
type route struct {
	name    string
	cluster *cluster
	broker  string
}

// runScript runs all steps of a script and returns their outputs. If expected is not nil, it
// compares the outputs with it.
func (r *route) runScript(t *testing.T, tools *Toolbox, script []step, expected []string) []string {
	t.Helper()
	placeholders := strings.NewReplacer(
		"@broker", "--bootstrap-server "+r.broker,
		"@controller", "--bootstrap-controller "+r.cluster.controller,
		"@files", r.writeFiles(t))
	began := time.Now()
	outputs := make([]string, len(script))
	for i, s := range script {
		words := strings.Fields(placeholders.Replace(s.run))
		class, ok := toolClasses[words[0]]
		if !ok {
			t.Fatalf("toolClasses has no class for %s", words[0])
		}
		// A broker learns of a change a moment later. An output of Apache's cluster therefore
		// counts only when the tool prints it twice in a row.
		previous := ""
		err := harness.Poll(propagationTimeout, func() error {
			ran := tools.Run(t, class, words[1:]...)
			outputs[i] = r.normalise(s, fmt.Sprintf("%s%sstatus %d", ran.Out, ran.Err, ran.Status))
			var err error
			if expected != nil {
				err = s.compare(r.name, expected[i], outputs[i])
			} else {
				err = s.checkSettled(outputs[i])
				if err == nil && s.readOnly() && previous != outputs[i] {
					err = fmt.Errorf("the previous output was:\n%s", previous)
					previous = outputs[i]
				}
			}
			if err != nil && !s.readOnly() {
				t.Errorf("%s: %v", s.run, err)
				return nil
			}
			return err
		})
		if err != nil {
			t.Errorf("%s: %v", s.run, err)
		}
		if !s.readOnly() {
			r.cluster.waitApplied(t) // the next tool may read the change from a broker
		}
	}
	t.Logf("%d tools took %v", len(script), time.Since(began).Round(time.Millisecond))
	return outputs
}

// writeFiles writes the input files of the script's tools and returns their directory.
func (r *route) writeFiles(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range toolFiles {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// step is one run of a tool and the rules for its output.
type step struct {
	// run is the command line. @broker and @controller stand for the options with an address, and
	// @files for a directory.
	run    string
	until  string // text in the output once all earlier changes are visible
	gone   string // text that is then no longer in the output
	ignore string // regular expression for text that changes from run to run
	sorted bool   // the order of the lines has no meaning
	// shuffled is set if the order of the brokers has no meaning. It depends on a hash of their
	// ports.
	shuffled bool
	except   exceptions // known differences of YAKt
}

// exceptions holds the known differences by route.
type exceptions map[string]exception

// exception is one known difference. When YAKt no longer differs, the test fails. Then remove
// the exception.
type exception struct {
	why     string
	adds    string // regular expression for additional text
	instead string // text that replaces the output
}

// readingCommand matches the command lines that change nothing.
var readingCommand = regexp.MustCompile(
	`--describe|--list|--verify|cluster-id|list-endpoints|get-offsets|api-versions| describe| list`)

// readOnly reports whether the test may repeat the step.
func (s step) readOnly() bool { return readingCommand.MatchString(s.run) }

// checkSettled returns an error until the output shows all earlier changes.
func (s step) checkSettled(output string) error {
	if !strings.Contains(output, s.until) {
		return fmt.Errorf("the output does not contain %q:\n%s", s.until, output)
	}
	if s.gone != "" && strings.Contains(output, s.gone) {
		return fmt.Errorf("the output still contains %q:\n%s", s.gone, output)
	}
	return nil
}

// compare returns an error that lists the unknown differences between the output with Apache's
// controller and the output with YAKt.
func (s step) compare(route, want, got string) error {
	e, known := s.except[route]
	switch {
	case known && e.instead != "":
		if !strings.Contains(got, e.instead) || got == want {
			return fmt.Errorf("the known difference %q (%s) is not in\n%s", e.instead, e.why, got)
		}
		return nil
	case known:
		added := regexp.MustCompile(e.adds)
		if !added.MatchString(got) {
			return fmt.Errorf("the known difference %q (%s) is not in\n%s", e.adds, e.why, got)
		}
		got = added.ReplaceAllString(got, "")
	}
	if s.shuffled {
		want, got = sortLines(want), sortLines(got)
	}
	if got == want {
		return nil
	}
	return errors.New(difference(want, got))
}

// difference returns the lines that only one of two outputs contains.
func difference(apache, yakt string) string {
	var out strings.Builder
	show := func(name, text, other string) {
		for _, line := range strings.Split(text, "\n") {
			if !slices.Contains(strings.Split(other, "\n"), line) {
				fmt.Fprintf(&out, "\n%s %s", name, line)
			}
		}
	}
	show("- Apache's controller:", apache, yakt)
	show("- YAKt:               ", yakt, apache)
	if out.Len() == 0 {
		return "the order or the number of the lines differs:\n" + apache + "\nand\n" + yakt
	}
	return out.String()
}

// replacements removes text that differs between any two runs. It also removes the messages of
// errors, because YAKt's texts differ from Apache's. The class of an error must be the same.
var replacements = []struct {
	expression  *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`(TopicId: |Id": "|\t)[A-Za-z0-9_-]{22}\b`), "${1}UUID"},
	{regexp.MustCompile(`\b1[0-9]{12}\b`), "TIME"},
	{regexp.MustCompile(`adminclient-\d+`), "CLIENT"},
	{regexp.MustCompile(`((?:[a-z]+\.)+[A-Z]\w*(?:Exception|Error)): .*`), "$1"},
	{regexp.MustCompile(`Error while executing (\w+) command.*`), "Error while executing $1 command"},
	{regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3} `), ""},
	{regexp.MustCompile(`(?m)^\s+(at |\.\.\. \d+ more).*\n`), ""},
}

// normalise replaces the parts of an output that differ from run to run.
func (r *route) normalise(s step, text string) string {
	// Tables have the host and the port in two columns. A port alone could match any number.
	columns := func(addr string) string { return strings.Replace(addr, ":", " ", 1) }
	controller := r.cluster.controller
	pairs := []string{r.cluster.id, "CLUSTER", controller, "CONTROLLER", columns(controller), "127.0.0.1 PORT1"}
	for _, b := range r.cluster.brokers {
		id := fmt.Sprint(b.ID)
		pairs = append(pairs, b.Addr, "BROKER"+id, columns(b.Addr), "127.0.0.1 PORT"+id, filepath.Dir(b.file), "DIR"+id)
	}
	text = strings.NewReplacer(pairs...).Replace(text)
	for _, f := range replacements {
		text = f.expression.ReplaceAllString(text, f.replacement)
	}
	if s.ignore != "" {
		text = regexp.MustCompile(s.ignore).ReplaceAllString(text, "…")
	}
	if s.sorted {
		text = sortLines(text)
	}
	return text
}

func sortLines(text string) string {
	lines := strings.Split(text, "\n")
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
