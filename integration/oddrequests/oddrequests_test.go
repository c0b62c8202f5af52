package oddrequests

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/replay"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

var (
	duration     = flag.Duration("duration", 0, "begin whole rounds for this long, instead of the test's own choice")
	onlyRound    = flag.Int("round", -1, "run only this round, to repeat a finding")
	commit       = flag.String("commit", "", "test the program of this commit, instead of the working tree")
	builtProgram = flag.String("program", "", "test this binary, and build nothing")
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// program returns the binary that the flags choose.
func program(t *testing.T) string {
	switch {
	case *builtProgram != "":
		return *builtProgram
	case *commit != "":
		return harness.BinaryOf(t, *commit)
	}
	return harness.Binary(t)
}

// TestOddRequests sends the beginnings of two rounds, one with and one without an authorizer.
func TestOddRequests(t *testing.T) {
	tier.Gate(t)
	sendRounds(t, nil, *duration)
}

// TestKafkaReplaysWhatOddRequestsWrite sends whole rounds, and lets Kafka's own code replay the log of each.
func TestKafkaReplaysWhatOddRequestsWrite(t *testing.T) {
	tier.Soak(t, "odd_requests")
	sendRounds(t, replay.Start(t), cmp.Or(*duration, 20*time.Minute))
}

// sendRounds begins whole rounds for a length of time. Without one, it sends the beginnings of two. kafka may be nil.
func sendRounds(t *testing.T, kafka *replay.JVM, length time.Duration) {
	path, seed := program(t), testenv.Seed()
	sent := 0
	run := func(number uint64, size int) {
		t.Run(fmt.Sprint("round ", number), func(t *testing.T) {
			r := &round{program: path, seed: seed, number: number, size: size, kafka: kafka}
			defer r.report(t)
			r.run(t)
			sent += r.sent
		})
	}

	switch {
	case *onlyRound >= 0:
		run(uint64(*onlyRound), casesPerRound)
	case length > 0:
		end := time.Now().Add(length)
		for number := uint64(0); time.Now().Before(end); number++ {
			run(number, casesPerRound)
		}
	default:
		const quickRound = 200
		run(0, quickRound)
		run(1, quickRound)
	}
	t.Logf("%d odd requests with seed %d", sent, seed)
}

// report fails the test for each finding, and says how to repeat the round.
func (r *round) report(t *testing.T) {
	for _, f := range r.findings {
		t.Error(f)
	}
	if !t.Failed() {
		t.Logf("%d requests for %d of %d cases", r.sent, r.size, r.ofAll)
		return
	}

	test, _, _ := strings.Cut(t.Name(), "/")
	command := fmt.Sprintf("YAKT_TIER=soak YAKT_SEED=%d go test ./integration/oddrequests -run %s -round %d", r.seed, test, r.number)
	if *commit != "" {
		command += " -commit " + *commit
	}
	if *builtProgram != "" {
		command += " -program " + *builtProgram
	}
	t.Log("to repeat it:", command)
}

// If a plausible request were refused, its odd variants would only test that first refusal.
func TestPlausibleRequestsAreAccepted(t *testing.T) {
	tier.Gate(t)
	expected := map[kmsg.Key]*kerr.Error{
		kmsg.FindCoordinator:         kerr.CoordinatorNotAvailable, // no broker creates the topic of the groups
		kmsg.SASLHandshake:           kerr.IllegalSaslState,
		kmsg.SASLAuthenticate:        kerr.IllegalSaslState,
		kmsg.ElectLeaders:            kerr.ElectionNotNeeded,
		kmsg.FetchSnapshot:           kerr.SnapshotNotFound,
		kmsg.RemoveRaftVoter:         kerr.VoterNotFound,
		kmsg.AddRaftVoter:            kerr.RequestTimedOut,
		kmsg.UnregisterController:    kerr.ControllerIDNotRegistered,
		kmsg.DescribeDelegationToken: kerr.DelegationTokenRequestNotAllowed, // it needs a login, and is never forwarded
		kmsg.ConsumerGroupHeartbeat:  kerr.NotCoordinator,
	}
	c := startCluster(t, program(t), asSuperUser)

	random := rand.New(rand.NewPCG(1, 0))
	for _, api := range c.servedAPIs(t) {
		req := c.plausible(random, api.ApiKey, api.MaxVersion)
		resp, err := c.requestAsSuperUser(req)
		if err == nil {
			err = c.repair()
		}
		if err != nil {
			t.Fatal(err)
		}

		got := kerr.TypedErrorForCode(firstErrorCode(reflect.ValueOf(resp)))
		if want := expected[kmsg.Key(api.ApiKey)]; got != want {
			t.Errorf("%s: got %v, want %v", kmsg.NameForKey(api.ApiKey), got, want)
		}
	}
}

// requestAsSuperUser forwards a request if a broker would, and otherwise sends it directly.
func (c *cluster) requestAsSuperUser(req kmsg.Request) (kmsg.Response, error) {
	resp, err := c.request(envelope(superUser, withHeader(req, nil, req.AppendTo([]byte{}))))
	if err != nil {
		return nil, err
	}
	forwarded := resp.(*kmsg.EnvelopeResponse)
	if forwarded.ErrorCode == kerr.InvalidRequest.Code {
		return c.request(req)
	}
	return decodeResponse(req, forwarded.ResponseData)
}

// firstErrorCode returns the first error anywhere in a response, or 0.
func firstErrorCode(v reflect.Value) int16 {
	var parts []reflect.Value
	switch v.Kind() {
	case reflect.Pointer:
		parts = append(parts, v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, v.Index(i))
		}
	case reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
			return int16(code.Int())
		}
		for i := range v.NumField() {
			parts = append(parts, v.Field(i))
		}
	}

	for _, part := range parts {
		if code := firstErrorCode(part); code != 0 {
			return code
		}
	}
	return 0
}

// HTTP builds Kafka's requests and records without passing their decoder.
func TestOddStringsOverHTTP(t *testing.T) {
	tier.Gate(t)
	c := startCluster(t, program(t), withoutAuthorizer)
	broker := fmt.Sprintf(`"brokerId": 9, "brokerPort": %d`, c.listener.Port())
	requests := []struct{ method, path, body string }{
		{"POST", "/create_topic", `{"name": "TEXT"}`},
		{"POST", "/create_topic", `{"name": "new", "configs": {"TEXT": "1"}}`},
		{"POST", "/create_topic", `{"name": "new", "configs": {"cleanup.policy": "TEXT"}}`},
		{"POST", "/create_partition", `{"topicName": "TEXT"}`},
		{"POST", "/register_broker", `{` + broker + `, "brokerHost": "TEXT"}`},
		{"POST", "/register_broker", `{` + broker + `, "brokerHost": "127.0.0.1", "rackId": "TEXT"}`},
		{"PATCH", "/v1/topics/" + stableTopic, `{"configs": {"cleanup.policy": "TEXT"}}`},
		{"PATCH", "/v1/topics/TEXT", `{"configs": {"retention.ms": "1"}}`},
		{"DELETE", "/v1/topics/TEXT", ""},
		{"GET", "/v1/why/TEXT", ""},
	}

	for _, odd := range noHostNames {
		for _, r := range requests {
			path := strings.Replace(r.path, "TEXT", url.PathEscape(odd.text), 1)
			if len(path) > 60_000 { // the server would refuse the header
				continue
			}
			resp, err := c.yakt.Do(r.method, path, strings.NewReader(strings.Replace(r.body, "TEXT", odd.text, 1)))
			if err != nil {
				t.Fatalf("%v with a text %s: %.200v", r, odd.name, err)
			}
			resp.Body.Close()
			if resp.StatusCode >= http.StatusInternalServerError {
				t.Errorf("%v with a text %s: %s", r, odd.name, resp.Status)
			}
		}
	}

	if f := c.checkServing(); f != nil {
		t.Fatal(f)
	}
	c.yakt.Stop(t)
	for _, f := range checkLog(c.yakt.Process().Output().String()) {
		t.Error(f)
	}
}
