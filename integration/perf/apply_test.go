package perf

// This file times `yakt apply` and `yakt diff`. applyfiles_test.go has their input, and that of topicctl.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"yakt/httpapi/api"
	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

var (
	objectsFlag  = flag.Int("objects", 16_000, "topics and ACLs of each owner in Apply")
	topicctlFlag = flag.String("topicctl", "", "the path of topicctl; without it, Apply builds the program, which takes minutes")
)

const (
	topicctlModule = "github.com/segmentio/topicctl@v1.23.1"
	// pipelineTimeout ends a step that hangs.
	pipelineTimeout = 30 * time.Minute
)

var withAuthorizer = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
}

// pipelineSteps names the steps that a pipeline times.
var pipelineSteps = [...]string{"the first apply", "a diff without drift", "one more topic"}

// pipelineCosts has the cost of each of them.
type pipelineCosts [len(pipelineSteps)]cost

// A pipeline is a tool with the files of one owner.
type pipeline struct {
	// write replaces the files with those of some services, and of further topics without ACLs.
	write func(services, topics int)
	// apply and diff have the command lines for all files. A diff of topics fails if there is drift.
	apply, diff [][]string
}

// BenchmarkApply has three parts, each on new quorums of three of YAKt's controllers with an authorizer.
//
// "topicctl" runs the steps of a pipeline with both tools, each with a real broker of its own. Each step gets all files, and an
// apply ends when the broker serves all topics and has all ACLs. topicctl's pause after each new topic is 1 ms instead of 2 s.
//
// "owners" repeats the steps for ten owners in one cluster, whose brokers are simulated.
//
// "limits" sends the largest requests over HTTP, and those just past each limit.
func BenchmarkApply(b *testing.B) {
	b.Run("topicctl", compareWithTopicctl)
	b.Run("owners", applyForTenOwners)
	b.Run("limits", applyAtTheLimits)
}

func startWithAuthorizer(b *testing.B) *cluster {
	c := &cluster{Controllers: apache.StartYaktWith(b, withAuthorizer...), profiled: true}
	c.leader = c.Addrs[c.WaitInSync(b)]
	return c
}

func compareWithTopicctl(b *testing.B) {
	topicctl := buildTopicctl(b)
	b.Setenv("AWS_EC2_METADATA_DISABLED", "true") // topicctl contains AWS's client, which must not look for the machine's credentials.
	withRealBroker := func(name string, newPipeline func(*testing.B, *cluster) pipeline) (costs pipelineCosts) {
		b.Run(name, func(b *testing.B) {
			c := startWithAuthorizer(b)
			c.reader = c.StartBroker(b, 201, withAuthorizer...)
			c.reader.WaitServing(b)
			costs = c.runPipeline(b, newPipeline(b, c))
		})
		return costs
	}
	ours := withRealBroker("yakt", func(b *testing.B, c *cluster) pipeline { return yaktPipeline(b, c, "shop") })
	theirs := withRealBroker("topicctl", func(b *testing.B, c *cluster) pipeline { return topicctlPipeline(b, c, topicctl) })

	fmt.Println("\n| step | topicctl, s | YAKt, s | ratio | CPU of topicctl + servers, s | CPU of YAKt + servers, s |")
	fmt.Println("| --- | --- | --- | --- | --- | --- |")
	for i, step := range pipelineSteps {
		fmt.Printf("| %s | %s | %s | %s | %s | %s |\n", step, secondsOf(theirs[i].wall), secondsOf(ours[i].wall),
			rounded(theirs[i].wall.Seconds()/ours[i].wall.Seconds()), theirs[i].cpuCell(), ours[i].cpuCell())
	}
}

// buildTopicctl builds the program in its own module, so that its go.sum pins all dependencies.
func buildTopicctl(b *testing.B) string {
	if *topicctlFlag != "" {
		return *topicctlFlag
	}
	dir := b.TempDir()
	var module struct{ Dir string }
	described, err := harness.Go(dir, "mod", "download", "-json", topicctlModule).Output()
	if err := errors.Join(err, json.Unmarshal(described, &module)); err != nil {
		tier.Lacks(b, tier.Program, "topicctl needs the Go module proxy: %v\n%s", err, described)
	}
	program := filepath.Join(dir, "topicctl")
	if output, err := harness.Go(module.Dir, "build", "-o", program, "./cmd/topicctl").CombinedOutput(); err != nil {
		b.Fatalf("build topicctl: %v\n%s", err, output)
	}
	return program
}

func secondsOf(d time.Duration) string { return rounded(d.Seconds()) }

func (spent cost) cpuCell() string {
	return secondsOf(spent.clientCPU) + " + " + secondsOf(spent.serverCPU)
}

func mebibytesOf(size int64) string { return rounded(float64(size) / (1 << 20)) }

// runPipeline times the steps.
func (c *cluster) runPipeline(b *testing.B, p pipeline) (costs pipelineCosts) {
	services := *objectsFlag / (1 + aclsPerService)
	applyAll := func(topics int) cost {
		p.write(services, topics)
		return c.timeCommands(b, p.apply, func() error { return c.checkBrokerHas(b, topics, services*aclsPerService) })
	}
	costs[0] = applyAll(services)
	costs[1] = c.timeCommands(b, p.diff, func() error { return nil })
	costs[2] = applyAll(services + 1)
	return costs
}

// timeCommands runs some commands, and then waits until a check passes.
func (c *cluster) timeCommands(b *testing.B, commands [][]string, check func() error) cost {
	ctx, cancel := context.WithTimeout(b.Context(), pipelineTimeout)
	defer cancel()
	var clientCPU time.Duration
	spent, err := c.timed(b, func() error {
		for _, words := range commands {
			var output bytes.Buffer
			cmd := exec.Command(words[0], words[1:]...)
			cmd.Stdout, cmd.Stderr = &output, &output
			if err := harness.RunProcess(ctx, cmd); err != nil {
				return fmt.Errorf("%v: %w: %s", words, err, output.Bytes()[max(output.Len()-2000, 0):])
			}
			clientCPU += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		}
		return harness.Poll(pipelineTimeout, check)
	})
	if err != nil {
		b.Fatal(err)
	}
	spent.clientCPU = clientCPU
	if c.reader != nil { // A step of topicctl takes minutes.
		fmt.Printf("%s %s: %s s, CPU %s s\n", time.Now().Format(time.TimeOnly), b.Name(), secondsOf(spent.wall), spent.cpuCell())
	}
	return spent
}

// checkBrokerHas returns an error unless the real broker, if there is one, serves some topics and has some ACLs.
func (c *cluster) checkBrokerHas(b *testing.B, topics, acls int) error {
	if c.reader == nil {
		return nil
	}
	client := c.reader.Client(b)
	defer client.Close()
	admin := kadm.NewClient(client)
	ends, err := admin.ListEndOffsets(b.Context())
	maps.DeleteFunc(ends, func(topic string, _ map[int32]kadm.ListedOffset) bool { return !strings.HasPrefix(topic, "shop-") })
	if err := errors.Join(err, ends.Error()); err != nil || len(ends) != topics {
		return fmt.Errorf("the broker serves %d of %d topics: %v", len(ends), topics, err)
	}

	all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Operations()
	results, err := admin.DescribeACLs(b.Context(), all)
	if err != nil {
		return err
	}
	if found := len(results[0].Described); found != acls {
		return fmt.Errorf("the broker has %d of %d ACLs: %v", found, acls, results[0].Err)
	}
	return nil
}

func applyForTenOwners(b *testing.B) {
	c := startWithAuthorizer(b)
	brokers := c.simulate(b, 101, 3)
	defer c.startProfiles(b, "apply")()

	fmt.Println("\n| owners | first apply, s | CPU, s | diff, s | CPU, s | one more topic, s | CPU, s | peak memory, MiB | slowest heartbeat, s |")
	fmt.Println("| --- | --- | --- | --- | --- | --- | --- | --- | --- |")
	for owners := 1; owners <= 10; owners++ {
		costs := c.runPipeline(b, yaktPipeline(b, c, fmt.Sprint("team", owners)))
		fmt.Printf("| %d |", owners)
		for _, spent := range costs {
			fmt.Printf(" %s | %s |", secondsOf(spent.wall), spent.cpuCell())
		}
		fmt.Printf(" %s | %s |\n", mebibytesOf(c.peakResidentBytes(b)), secondsOf(takeSlowestHeartbeat(brokers)))
	}
	heartbeats, _ := countTimeouts(brokers)
	b.ReportMetric(float64(heartbeats), "heartbeat-timeouts")
}

func applyAtTheLimits(b *testing.B) {
	c := startWithAuthorizer(b)
	brokers := c.simulate(b, 101, 3)
	const most = api.MaxApplyObjects
	rows := []struct {
		name, path string
		body       []byte
		status     int
	}{
		{"one byte too many", "/v1/apply", paddedACLs(b, most, api.MaxApplyBytes+1), http.StatusRequestEntityTooLarge},
		{"one object too many", "/v1/apply", paddedACLs(b, most+1, api.MaxApplyBytes), http.StatusBadRequest},
		{"too many records", "/v1/apply", paddedACLs(b, most, api.MaxApplyBytes), http.StatusBadRequest},
		{"nearly as many records as possible", "/v1/apply", paddedACLs(b, most-most/100, api.MaxApplyBytes), http.StatusOK},
		{"the rest of the largest list", "/v1/apply", paddedACLs(b, most, api.MaxApplyBytes), http.StatusOK},
		{"a diff of the largest list", "/v1/diff", paddedACLs(b, most, api.MaxApplyBytes), http.StatusOK},
	}
	if testing.Short() {
		rows = rows[:2]
	}

	fmt.Println("\n| request | status | s | CPU of the servers, s | peak memory so far, MiB | slowest heartbeat, s |")
	fmt.Println("| --- | --- | --- | --- | --- | --- |")
	for _, row := range rows {
		c.findLeader(b)
		spent, err := c.timed(b, func() error { return c.post(row.path, row.body, row.status) })
		if err != nil {
			b.Errorf("%s: %v", row.name, err)
		}
		fmt.Printf("| %s | %d | %s | %s | %s | %s |\n", row.name, row.status, secondsOf(spent.wall), secondsOf(spent.serverCPU),
			mebibytesOf(c.peakResidentBytes(b)), secondsOf(takeSlowestHeartbeat(brokers)))
	}
}

// post sends a request to the active controller, and reads the response, which must have a status.
func (c *cluster) post(path string, body []byte, status int) error {
	req, err := http.NewRequest("POST", "http://"+c.leader+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Expect", "100-continue") // As curl does. Otherwise an early refusal can reset the connection during the upload.
	web := http.Client{Timeout: pipelineTimeout, Transport: &http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: time.Minute}}
	resp, err := web.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var answer beginning
	if _, err := io.Copy(&answer, resp.Body); err != nil || resp.StatusCode != status {
		return fmt.Errorf("got %s, want %d: %v %s", resp.Status, status, err, answer)
	}
	return nil
}

// paddedACLs returns a request with some ACLs, and with spaces up to a size. The most ACLs need hardly any spaces.
func paddedACLs(b *testing.B, acls, size int) []byte {
	const aclsPerPrincipal = 100
	request := api.ApplyRequest{Owner: "shop", Yes: true}
	for i := range acls {
		if i%aclsPerPrincipal == 0 {
			request.Principals = append(request.Principals, api.PrincipalSpec{Principal: fmt.Sprint("User:service-", i)})
		}
		last := &request.Principals[len(request.Principals)-1]
		last.ACLs = append(last.ACLs, api.ACLSpec{
			ResourceType: "GROUP", ResourceName: fmt.Sprintf("group-%072d", i), Operation: "READ", PermissionType: "ALLOW",
		})
	}
	body, err := json.Marshal(request)
	if err != nil {
		b.Fatal(err)
	}
	return append(body, bytes.Repeat([]byte(" "), size-len(body))...)
}
