package logaccess

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/cmd/internal/connect/security"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/controller/transport"
	"yakt/integration/harness"
	"yakt/records"
	"yakt/wire"
)

var controllerClient = report.BrokerClient{Principal: "User:controller", Host: "10.0.0.1"}

// world has a checker, and the broker 101 that it checks. The fields below mu are the broker's.
type world struct {
	t *testing.T
	*Checker
	img  *image.Image
	now  time.Time
	port net.Listener
	// others has the broker's listeners beside that at port.
	others []records.Endpoint

	mu         sync.Mutex
	authorizer *access.Authorizer
	// applied is the broker's metadata. It follows img unless lags is set.
	applied *image.Image
	lags    bool
	// alsoDenied is a prefix that the broker denies without an ACL, or "".
	alsoDenied string
	// hasNoController makes the broker fail the requests that it would forward.
	hasNoController bool
	// deniedRequests has those that the broker denies whatever the permissions on the topic are.
	deniedRequests []kmsg.Key
	// droppedRequests has those to which it responds by closing the connection.
	droppedRequests []kmsg.Key
	requests        []kmsg.Key
	denials         int
}

func authorizer(superUsers, allowEveryone string) *access.Authorizer {
	a, _ := access.New(superUsers, allowEveryone)
	return a
}

func newWorld(t *testing.T, ofController, ofBroker *access.Authorizer) *world {
	w := &world{t: t, img: new(image.Image), now: time.Now(), authorizer: ofBroker}
	client, _ := brokerclient.New(config.Settings{})
	client.Cluster = w
	w.Checker = &Checker{Client: client, Authorizer: ofController, Periodic: true}

	var err error
	if w.port, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	w.serve(w.port)

	w.register(false)
	w.replay(&records.RegisterBroker{BrokerID: 102}) // A dummy is never checked.
	return w
}

func (w *world) serve(port net.Listener) {
	server := wire.NewServer(wire.Config{Handler: w})
	go func() { _ = server.Serve(port) }()
	w.t.Cleanup(func() { _ = server.Shutdown(context.Background()) })
}

func (w *world) ClusterID() string   { return "cluster" }
func (w *world) Image() *image.Image { return w.img }

func (w *world) register(fenced bool) {
	at := records.Endpoint{Name: "A", Host: "127.0.0.1", Port: uint16(w.port.Addr().(*net.TCPAddr).Port)}
	w.replay(&records.RegisterBroker{
		BrokerID: 101, BrokerEpoch: w.img.EndOffset(), IncarnationID: records.UUID{1}, Fenced: fenced,
		EndPoints: append([]records.Endpoint{at}, w.others...),
	})
}

func (w *world) replay(r records.Record) {
	edit := w.img.Edit()
	edit.Replay(r, w.img.EndOffset())
	w.img = edit.Image()
	w.change(func() {
		if !w.lags {
			w.applied = w.img
		}
	})
}

func (w *world) change(broker func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	broker()
}

func (w *world) nextID() records.UUID {
	return records.UUID{1, byte(w.img.EndOffset()), byte(w.img.EndOffset() >> 8)}
}

func (w *world) allow(principal, topic string) {
	w.replay(&records.AccessControlEntry{
		ID: w.nextID(), ResourceType: int8(access.TopicType), ResourceName: topic, PatternType: image.ACLLiteral,
		Principal: principal, Host: "*", Operation: int8(access.Read), PermissionType: int8(kmsg.ACLPermissionTypeAllow),
	})
}

func (w *world) createTopics(prefix string, count int) {
	for i := range count {
		w.replay(&records.Topic{Name: fmt.Sprintf("%s%03d", prefix, i), TopicID: w.nextID()})
	}
}

// pass lets some time go by, and returns the result for the broker then.
func (w *world) pass(d time.Duration) (result report.LogAccess, isChecked bool) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(time.Second) {
		w.Poll(w.t.Context(), w.img, w.now)
		w.Wait()
	}
	result, isChecked = w.Results()[101]
	return result, isChecked
}

func (w *world) expect(after time.Duration, open, restricted report.Permission) {
	w.t.Helper()
	if got, isChecked := w.pass(after); !isChecked || got.Error != "" || got.Open != open || got.Restricted != restricted {
		w.t.Fatalf("got %+v, want %q for open topics and %q for restricted ones", got, open, restricted)
	}
}

func (w *world) takeRequests() (requests []kmsg.Key) {
	w.change(func() { requests, w.requests = w.requests, nil })
	return requests
}

func (w *world) Versions() (versions []wire.APIVersions) {
	for key, highest := range map[kmsg.Key]int16{kmsg.ApiVersions: 4, kmsg.Metadata: 12, kmsg.DescribeQuorum: 2, kmsg.ListOffsets: 7, kmsg.Fetch: 13} {
		versions = append(versions, wire.APIVersions{Key: key.Int16(), Max: highest})
	}
	return versions
}

func (w *world) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requests = append(w.requests, kmsg.Key(req.Key()))

	if slices.Contains(w.droppedRequests, kmsg.Key(req.Key())) {
		return func() (kmsg.Response, error) { return nil, errors.New("dropped") }, true
	}
	code := kerr.UnknownTopicOrPartition.Code
	if slices.Contains(w.deniedRequests, kmsg.Key(req.Key())) {
		code = kerr.TopicAuthorizationFailed.Code
	}

	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.ListOffsetsResponse:
		for _, asked := range req.(*kmsg.ListOffsetsRequest).Topics {
			w.wantNoLog(asked.Partitions[0].Partition)
			answers := []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: code}}
			resp.Topics = append(resp.Topics, kmsg.ListOffsetsResponseTopic{Topic: asked.Topic, Partitions: answers})
		}
	case *kmsg.FetchResponse:
		for _, asked := range req.(*kmsg.FetchRequest).Topics {
			w.wantNoLog(asked.Partitions[0].Partition)
			answers := []kmsg.FetchResponseTopicPartition{{ErrorCode: code}}
			resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{TopicID: asked.TopicID, Partitions: answers})
		}
	case *kmsg.ApiVersionsResponse:
		for _, v := range w.Versions() {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: v.Key, MaxVersion: v.Max})
		}
	case *kmsg.DescribeQuorumResponse:
		if w.hasNoController {
			return func() (kmsg.Response, error) { return nil, errors.New("no controller") }, true
		}
		text, _ := json.Marshal(controllerClient)
		resp.UnknownTags.Set(report.ClientTag, text)
	case *kmsg.MetadataResponse:
		if req.(*kmsg.MetadataRequest).AllowAutoTopicCreation {
			w.t.Error("the check can create topics")
		}
		for _, asked := range req.(*kmsg.MetadataRequest).Topics {
			resp.Topics = append(resp.Topics, w.describe(*asked.Topic))
		}
	}
	return func() (kmsg.Response, error) { return resp, nil }, true
}

// wantNoLog checks that a request could not block on a hung disk.
func (w *world) wantNoLog(partition int32) {
	if partition != math.MaxInt32 {
		w.t.Errorf("the check asks about partition %d, which may exist", partition)
	}
}

func (w *world) describe(name string) kmsg.MetadataResponseTopic {
	topic := kmsg.NewMetadataResponseTopic()
	topic.Topic = &name
	caller := access.Caller{Principal: controllerClient.Principal, Host: controllerClient.Host}
	if w.authorizer.Allowed(w.applied, caller, access.Read, access.Topic(name)) && (w.alsoDenied == "" || !strings.HasPrefix(name, w.alsoDenied)) {
		topic.AuthorizedOperations = 1<<kmsg.ACLOperationRead | 1<<kmsg.ACLOperationDescribe
	} else {
		w.denials++
	}
	return topic
}

func TestTheBrokersSettingsDecideAndNotTheControllers(t *testing.T) {
	superUser, open, closed := authorizer("User:controller", ""), authorizer("", "true"), authorizer("", "")
	for name, tc := range map[string]struct {
		ofController, ofBroker *access.Authorizer
		open, restricted       report.Permission
	}{
		"open by default":                {closed, open, report.Allowed, report.Denied},
		"closed by default":              {open, closed, report.Denied, report.Denied},
		"super user only at the broker":  {closed, superUser, report.Allowed, report.Allowed},
		"super user only at controllers": {superUser, open, report.Allowed, report.Denied},
		"broker without an authorizer":   {closed, nil, report.Allowed, report.Allowed},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, tc.ofController, tc.ofBroker)
			w.allow("User:app", "payments")
			w.expect(time.Second, tc.open, tc.restricted)
			if got := w.Results(); len(got) != 1 || got[101].Client != controllerClient {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestFirstACLIsAssumedToRestrictUnlessTheControllerIsASuperUser(t *testing.T) {
	w := newWorld(t, authorizer("", "true"), authorizer("", "true"))
	w.expect(time.Second, report.Allowed, report.Denied)

	w = newWorld(t, authorizer("User:controller", ""), authorizer("User:controller", ""))
	w.expect(time.Second, report.Allowed, "")
	w.allow("User:app", "payments")
	w.expect(15*time.Second, report.Allowed, report.Allowed)

	// Another probe needs no new wait.
	w.allow("User:app", "orders")
	w.expect(time.Second, report.Allowed, report.Allowed)
}

func TestBrokerThatLagsIsNotTakenForOneThatIgnoresACLs(t *testing.T) {
	w := newWorld(t, authorizer("", "true"), authorizer("", "true"))
	w.pass(time.Second)
	w.change(func() { w.lags = true })
	w.allow("User:app", "payments")
	w.expect(2*time.Second, report.Allowed, report.Denied)
	w.change(func() { w.applied = w.img })
	w.expect(2*checkInterval, report.Allowed, report.Denied)
}

func TestHealthyBrokerGetsOneHarmlessCheckAMinuteAndLogsNoDenial(t *testing.T) {
	w := newWorld(t, authorizer("", ""), authorizer("", ""))
	w.allow("User:controller", "*")
	w.createTopics("t", 3*maxSampleTopics)
	w.pass(time.Second)
	oneCheck := []kmsg.Key{kmsg.ApiVersions, kmsg.DescribeQuorum, kmsg.Metadata, kmsg.ListOffsets, kmsg.Fetch}
	if got := w.takeRequests(); !slices.Equal(got, oneCheck) {
		t.Errorf("a check sends %v", got)
	}

	for i := range checkInterval / time.Second {
		w.allow("User:app", fmt.Sprint("t", i))
		w.pass(time.Second)
	}
	if got := w.takeRequests(); !slices.Equal(got, oneCheck) || w.denials > 0 {
		t.Errorf("a minute with new ACLs costs %v, and %d denials", got, w.denials)
	}

	w.Periodic = false
	w.pass(3 * checkInterval)
	if got := w.takeRequests(); len(got) > 0 {
		t.Errorf("without monitoring, the broker gets %v", got)
	}
	w.register(false)
	w.pass(time.Second)
	if got := w.takeRequests(); !slices.Equal(got, oneCheck) {
		t.Errorf("a new process gets %v", got)
	}
}

func TestSamplesFindWhatACustomAuthorizerDenies(t *testing.T) {
	w := newWorld(t, nil, nil)
	w.createTopics("a", 2*maxSampleTopics)
	w.createTopics("secret", 1)
	w.change(func() { w.alsoDenied = "secret" })
	secret, _ := w.img.TopicByName("secret000")
	for _, wait := range []time.Duration{3 * checkInterval, checkInterval} { // The second sample is about other topics.
		if got, _ := w.pass(wait); !slices.Equal(got.DeniedTopics, []records.UUID{secret.ID}) || got.Error != "" {
			t.Fatalf("got %+v", got)
		}
	}

	w.change(func() { w.alsoDenied = "a" })
	if got, _ := w.pass(3 * checkInterval); got.Error == "" {
		t.Errorf("more denials than a report lists give %+v", got)
	}
	w.change(func() { w.alsoDenied = "" })
	if got, _ := w.pass(checkInterval); got.Error != "" || got.DeniedTopics != nil {
		t.Errorf("without denials, got %+v", got)
	}
}

func TestRestrictedTopicsAreUnconfirmedUntilTheIdentityIsKnown(t *testing.T) {
	w := newWorld(t, authorizer("", "true"), authorizer("", "true"))
	w.allow("User:*", "payments")
	w.change(func() { w.hasNoController = true })
	w.expect(time.Second, report.Allowed, "")
	if class := w.Results()[101].Client.ClassOf(w.img, "payments"); class != report.RestrictedTopic {
		t.Errorf("an unknown client has the class %d", class)
	}

	w.change(func() { w.hasNoController = false })
	w.expect(2*time.Second, report.Allowed, report.Denied)
	w.change(func() { w.hasNoController = true })
	w.expect(2*checkInterval, report.Allowed, report.Denied)
}

func TestClosedPortCountsOnlyWhileTheBrokerStaysUnfenced(t *testing.T) {
	w := newWorld(t, nil, nil)
	w.expect(time.Second, report.Allowed, "")
	w.port.Close()
	w.register(true)
	w.expect(2*checkInterval, report.Allowed, "")

	w.register(false)
	w.expect(reportAfter, report.Allowed, "")
	if got, _ := w.pass(reportAfter); !strings.Contains(got.Error, "its listener A") {
		t.Errorf("a lasting failure gives %+v", got)
	}
	w.register(true)
	if got, isChecked := w.pass(time.Second); isChecked {
		t.Errorf("once the broker is fenced, got %+v", got)
	}
}

func TestElectionsGetTheSameAnswerAsTheHealthChecks(t *testing.T) {
	w := newWorld(t, nil, nil)
	expect := func(after time.Duration, isConfirmed, fails bool) {
		t.Helper()
		shown, _ := w.pass(after)
		got := w.AccessTo(101)
		if got.IsConfirmed != isConfirmed || (got.Err != nil) != fails || (shown.Error != "") != fails {
			t.Errorf("elections get %+v and the health checks %+v, want confirmed: %v, fails: %v", got, shown, isConfirmed, fails)
		}
	}

	expect(0, false, false)
	expect(time.Second, true, false)
	w.port.Close()
	expect(2*checkInterval, false, true)
	w.register(true)
	expect(time.Second, false, false)
}

func nodeWithStores(t *testing.T, ca *harness.CA) *security.Node {
	file := filepath.Join(t.TempDir(), "controller.properties")
	if err := os.WriteFile(file, []byte(strings.Join(ca.Stores(t, "controller"), "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	list, err := source.Read(source.Input{File: file})
	if err != nil {
		t.Fatal(err)
	}

	var settings config.Settings
	settings.Values = config.NewValues(list)
	settings.Properties = settings.Values.Properties()
	node, err := security.Load(settings)
	if err != nil {
		t.Fatal(err)
	}
	return node
}

func TestQueriesMoveToTheListenerThatWorks(t *testing.T) {
	w := newWorld(t, nil, nil)
	ca := harness.NewCA(t)
	w.Client.UseOwnTLS(nodeWithStores(t, ca))
	secured, err := tls.Listen("tcp", "127.0.0.1:0", ca.Client(t, "broker"))
	if err != nil {
		t.Fatal(err)
	}
	w.serve(secured)
	w.others = []records.Endpoint{{Name: "B", Host: "127.0.0.1", Port: uint16(secured.Addr().(*net.TCPAddr).Port), SecurityProtocol: 1}}
	w.register(false)
	b, _ := w.img.Broker(101)

	w.expect(time.Second, report.Allowed, "")
	if route := w.Client.Routes(b)[0]; route != "" {
		t.Errorf("while PLAINTEXT works, queries take the route %q", route)
	}
	w.port.Close()
	w.expect(2*checkInterval, report.Allowed, "")
	if route := w.Client.Routes(b)[0]; route != "B" {
		t.Errorf("with a closed port, queries take the route %q", route)
	}
}

func TestRefusalCountsAtOnceAndSilenceNever(t *testing.T) {
	now := time.Now()
	var s brokerState
	s.recordResult(result{}, now)
	s.recordResult(result{err: transport.RefusalError{Err: errors.New("wrong password")}}, now)
	s.recordFenced()
	if s.access == nil || s.access.Error != "wrong password" {
		t.Errorf("after a refusal and a fencing, got %+v", s.access)
	}

	s.recordResult(result{}, now)
	s.recordResult(result{err: transport.SilentError{Err: context.DeadlineExceeded}}, now)
	s.recordResult(result{err: transport.SilentError{Err: context.DeadlineExceeded}}, now.Add(reportAfter))
	if s.access != nil {
		t.Errorf("after a long silence, got %+v", s.access)
	}
}

func TestCheckFailsExactlyIfTheRequestsOfAnElectionWould(t *testing.T) {
	offsets, fetch := []kmsg.Key{kmsg.ListOffsets}, []kmsg.Key{kmsg.Fetch}
	for name, tc := range map[string]struct {
		denied, dropped []kmsg.Key
		passes          bool
	}{
		"both work":                       {nil, nil, true},
		"ListOffsets needs ClusterAction": {offsets, nil, true},
		"Fetch is denied":                 {fetch, nil, false},
		"ListOffsets fails":               {nil, offsets, false},
		"Fetch fails":                     {nil, fetch, false},
	} {
		w := newWorld(t, nil, nil)
		w.change(func() { w.deniedRequests, w.droppedRequests = tc.denied, tc.dropped })
		w.createTopics("t", 1)
		result, isChecked := w.pass(checkInterval)
		if passes := result.Error == "" && len(result.DeniedTopics) == 0; !isChecked || passes != tc.passes {
			t.Errorf("%s: the result is %+v", name, result)
		}
	}
}
