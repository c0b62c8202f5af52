package browser

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// serving has the verdicts of a cluster without a failure. The disk of this machine or a
// short-lived certificate may cause a warning.
var serving = []string{"Healthy", "Warning"}

// waitVerdict waits until the title and the header both show one of some verdicts.
func (c *chromium) waitVerdict(t testing.TB, words ...string) {
	t.Helper()
	c.wait(t, "document.title.split(' · ')[0] + '|' + document.getElementById('state').innerText",
		fmt.Sprintf("is one of %q", words), func(got string) bool {
			title, header, _ := strings.Cut(got, "|")
			return title == header && slices.Contains(words, title)
		})
}

// ask sends a request as a client with some id. It repeats the request until the response has no
// error or one of an earlier success.
func ask(t testing.TB, y *harness.Yakt, clientID string, req kmsg.Request) {
	t.Helper()
	harness.Eventually(t, waitTimeout, kmsg.NameForKey(req.Key()), func() error {
		conn, err := y.Dial(t.Context(), clientID)
		if err != nil {
			return err
		}
		defer conn.Close()
		resp, err := conn.Request(req)
		switch resp := resp.(type) {
		case *kmsg.CreateTopicsResponse:
			for _, topic := range resp.Topics {
				if err == nil && topic.ErrorCode != kerr.TopicAlreadyExists.Code {
					err = kerr.ErrorForCode(topic.ErrorCode)
				}
			}
		case *kmsg.CreateACLsResponse:
			err = kerr.ErrorForCode(resp.Results[0].ErrorCode)
		case *kmsg.DeleteACLsResponse:
			err = kerr.ErrorForCode(resp.Results[0].ErrorCode)
		}
		return err
	})
}

// topics returns a request for topics with one partition on one broker.
func topics(broker int32, names ...string) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis = 7, 30_000
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: name, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{broker}}},
		})
	}
	return req
}

// register adds a broker that needs no heartbeats, so that no stall of the machine fences it.
func register(t testing.TB, y *harness.Yakt, id int, rack string) {
	t.Helper()
	body := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": %d, "rackId": %q}`,
		id, 20000+id, rack)
	harness.Eventually(t, waitTimeout, "register a broker", func() error {
		resp, err := y.Do("POST", "/register_broker", strings.NewReader(body))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	})
}

// behindProxy returns the address of a node's page below a path of a proxy.
func behindProxy(t testing.TB, y *harness.Yakt) string {
	t.Helper()
	proxy := httptest.NewServer(http.StripPrefix("/kafka/one", &httputil.ReverseProxy{
		Rewrite:  func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: y.Addr}) },
		ErrorLog: log.New(io.Discard, "", 0),
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL + "/kafka/one/"
}

func TestPageShowsAKilledBrokerAndKeepsItsUsersPlace(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	file := filepath.Join(harness.TempDir(t), "controller.properties")
	check(t, os.WriteFile(file, []byte("broker.session.timeout.ms=4000"), 0o644))
	y := harness.StartYakt(t, "--config", file)
	broker := apache.StartBroker(t, apache.Current, 101, y, apache.ByBootstrapServers(y),
		"broker.heartbeat.interval.ms=500")
	register(t, y, 102, "left")
	broker.WaitUnfenced(t)
	ask(t, y, "test", topics(101, "orders"))
	ask(t, y, "test", topics(102, "payments"))

	c.open(t, "http://"+y.Addr+"/")
	c.waitVerdict(t, serving...)
	c.waitText(t, `#brokers [data-key="101"]`, "Active", "50%")
	c.waitText(t, "#topics", "orders", "payments")
	c.press(t, "/", "o", "r", "d")
	c.waitFor(t, "location.search + ' ' + document.querySelectorAll('#topics tbody tr').length", "?search=ord 1")
	c.press(t, "Tab", "Tab", "Tab", "Tab", "Tab") // past the link to the topics outside the guarantee, and three headings that sort
	c.run(t, `getSelection().selectAllChildren(document.querySelector('#brokers [data-key="101"] bdi'))`)
	c.run(t, "window.iconBefore = document.getElementById('icon').href")

	broker.Kill()
	c.waitVerdict(t, "Failure")
	c.waitText(t, `#brokers [data-key="101"]`, "Fenced")
	c.waitText(t, "#checks", "PARTITIONS_OFFLINE")
	c.waitText(t, "#trouble", "Offline", "orders", "101")
	c.waitText(t, "#topics", "1 offline")
	c.waitText(t, "#events", "Broker 101 was fenced")
	c.waitFor(t, "iconBefore !== document.getElementById('icon').href", "true") // a reload would have lost it
	c.waitFor(t, "document.activeElement.innerText + ' ' + getSelection()", "orders "+broker.Addr)

	c.press(t, "Enter")
	c.waitText(t, "#topic", "orders", "Why", "Offline")
	c.waitFor(t, "location.search", "?search=ord&show=orders")
	c.press(t, "Escape")
	c.waitFor(t, "location.search + ' ' + document.activeElement.innerText", "?search=ord orders")

	c.resize(t, 360, 740)
	c.waitFor(t, "[document.documentElement, ...document.querySelectorAll('main .table')]"+
		".every(e => e.scrollWidth <= e.clientWidth)", "true")
}

func TestPageFiltersByStateAndShowsOneBroker(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t, harness.WithKafkasDefaults("--override", "broker.session.timeout.ms=3600000")...)
	register(t, y, 101, "left")
	register(t, y, 102, "right")
	y.Send(t, "POST", "/v1/topics", `{"name":"orders","replicationFactor":2,"configs":{"min.insync.replicas":2}}`)
	y.Send(t, "POST", "/v1/topics", `{"name":"logs","replicationFactor":2}`)
	ask(t, y, "test", topics(101, "payments"))
	y.Send(t, "PUT", "/broker_registration_change", `{"brokerId":102,"fenced":true}`)
	vanishing := harness.StartFakeBroker(t, y, 103)
	ask(t, y, "test", topics(103, "visits"))

	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, `#topics [data-key="orders"]`, "1 below min ISR")
	c.waitText(t, `#topics [data-key="logs"]`, "1 under-replicated")
	const green, listed = `'#brokers tr:has(.badge.ok)'`, `'#topics tbody tr'`
	keys := func(selector string) string {
		return "[...document.querySelectorAll(" + selector + ")].map(e => e.dataset.key).join()"
	}
	c.waitFor(t, keys(green), "101,103")
	vanishing.Stop() // it stays unfenced, and in its ISR
	c.waitFor(t, keys(green), "101")
	choose := func(state string) {
		c.run(t, "document.getElementById('topics-state').value = '"+state+"'")
		c.run(t, "document.getElementById('topics-state').dispatchEvent(new Event('change'))")
	}
	choose("trouble")
	c.waitFor(t, keys(listed), "logs,orders,visits")
	choose("below-min-isr")
	c.waitFor(t, keys(listed)+" + location.search", "orders?state=below-min-isr")

	c.run(t, `document.querySelector('#brokers [data-key="102"] a').click()`)
	c.waitText(t, "#broker", "Broker 102", "Fenced", "right", "PARTITIONS_BELOW_MIN_ISR", "Can it stop?")
	c.waitText(t, "#broker", "min.insync.replicas") // the configs load last, and have a table too
	c.waitRows(t, `#broker section[data-key="Topics"]`, "logs,orders")
	c.run(t, `document.querySelector('#broker [data-key="orders"] a').click()`)
	c.waitText(t, "#topic", "orders", "Below min ISR")
	c.waitFor(t, "document.getElementById('broker').open + location.search", "false?state=below-min-isr&show=orders")

	// The only log directory of a replica fails, and its broker stays unfenced.
	register(t, y, 104, "left")
	y.Send(t, "PUT", "/broker_registration_change", `{"brokerId":104,"logDirs":["1GgEfXkLRLKbSvP2HECzhQ"]}`)
	ask(t, y, "test", topics(104, "files"))
	y.Send(t, "PUT", "/broker_registration_change", `{"brokerId":104,"logDirs":["2GgEfXkLRLKbSvP2HECzhQ"]}`)
	c.open(t, "http://"+y.Addr+"/?node=7")
	c.waitText(t, `#brokers [data-key="104"]`, "Failed disk")
	c.waitText(t, "#broker", "Broker 7 is not registered")
}

// TestPageFollowsADrain uses brokers without a process, so the moves never end.
func TestPageFollowsADrain(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t)
	yakt := func(args ...string) {
		t.Helper()
		if out, err := harness.RunYakt(t, append(args, "--server", y.Addr, "--timeout", "2m")...); err != nil {
			t.Fatal(args, err, out)
		}
	}
	register(t, y, 101, "left")
	register(t, y, 102, "left")
	ask(t, y, "test", topics(101, "orders", "payments", "visits"))
	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#brokers", "101", "102")
	c.waitFor(t, "document.getElementById('balance').hidden", "true")

	yakt("drain", "101", "--yes")
	c.waitText(t, "#balance", "Drain broker 101", "0 of 3 replicas copied", "Moving now: 2 partitions",
		"from broker 101 to broker 102", "cannot fetch partition sizes")
	c.waitText(t, `#balance [data-key="101"]`, "3 →\u00a00")
	c.waitFor(t, `document.querySelector('#balance [data-key="102"] meter.goal').value`, "1")
	c.waitText(t, "#checks", "GOALS_RUNNING", "drain 101.") // only #balance has the figures
	c.waitText(t, `#brokers [data-key="101"]`, "Draining")
	c.waitText(t, `#brokers [data-key="102"]`, "Active")
	c.waitText(t, "#events", "The goal to drain broker 101 was set")
	c.resize(t, 360, 740)
	c.waitFor(t, "[document.documentElement, ...document.querySelectorAll('#balance .table')]"+
		".every(e => e.scrollWidth <= e.clientWidth)", "true")

	resp, err := y.Do("PUT", "/broker_registration_change", strings.NewReader(`{"brokerId":101,"fenced":true}`))
	check(t, err)
	resp.Body.Close()
	c.waitText(t, "#balance", "Blocked: 3 partitions", "visits-0")
	c.waitText(t, `#brokers [data-key="101"]`, "Fenced", "Drain")
	yakt("goals", "--pause")
	c.waitText(t, "#balance", "Paused", "yakt goals --resume")
}

func TestPageFormatsTheCommandInASummary(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t, harness.WithKafkasDefaults()...)
	register(t, y, 101, "left")
	register(t, y, 102, "`right`")
	y.Send(t, "POST", "/v1/topics", `{"name":"orders","numPartitions":1,"replicationFactor":2,"configs":{"min.insync.replicas":1}}`)
	fence := func(id int, fenced bool) {
		y.Send(t, "PUT", "/broker_registration_change", fmt.Sprintf(`{"brokerId":%d,"fenced":%t}`, id, fenced))
	}
	fence(101, true)
	fence(102, true)
	fence(101, false)
	out, err := harness.RunYakt(t, "elect", "orders", "0", "--unclean", "--yes", "--server", y.Addr)
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, ".finding summary code", "yakt events --type partitions.unclean")
	c.waitFor(t, "document.body.textContent.includes('`yakt')", "false")
	c.waitText(t, "#verdict", "`right`") // A user's backquotes stay.
}

func TestPageShowsStrangersTextAsText(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	const markup = `<img src=x onerror="document.title='broken'"><b>&amp;</b>`
	y := harness.StartYakt(t)
	page := behindProxy(t, y)
	c := startChromium(t, profile{}) // it ends before the proxy, which waits for its streams
	register(t, y, 101, markup)
	ask(t, y, markup, topics(101, "before"))

	c.open(t, page)
	c.waitText(t, "#brokers", markup)
	c.waitText(t, "#events .event", "Topic before was created", markup)
	ask(t, y, "\u202e"+markup+"\n\nevent: end\n\n", topics(101, "streamed"))
	c.waitText(t, "#events .event", "Topic streamed was created", `\u{202e}`+markup)
	c.waitFor(t, "document.querySelectorAll('img, b').length", "0")

	c.open(t, page+"?"+url.Values{"show": {markup}, "search": {markup}, "node": {markup}, "principal": {markup}}.Encode())
	c.waitText(t, "#topic", markup, "not a valid topic name")
	c.waitText(t, "#broker", markup, "not a broker id")
	c.waitText(t, "#events", "No event matches")
	c.waitFor(t, "document.querySelectorAll('img, b').length", "0")

	y.Kill()
	c.waitVerdict(t, "No answer") // although the proxy answers
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, request := range c.requests {
		if !strings.HasPrefix(request, page) {
			t.Errorf("the page has requested %s", request)
		}
	}
}

func TestPageSaysWhatItsNodeCannotKnowAndRecovers(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	q := harness.StartQuorum(t)
	own := q.Nodes[0]
	register(t, own, 101, "left")
	c.open(t, "http://"+own.Addr+"/")
	c.waitVerdict(t, serving...)
	c.waitText(t, "#controllers", "Controller 3", "Active", "Standby")

	q.Nodes[1].Kill()
	q.Nodes[2].Kill()
	c.waitVerdict(t, "No majority")
	c.waitText(t, `#controllers [data-key="2"]`, "No answer")
	q.Nodes[1].Start(t)
	q.Nodes[2].Start(t)
	c.waitVerdict(t, serving...)

	thaw, err := own.Process().Freeze() // its connections stay open
	check(t, err)
	c.waitVerdict(t, "No answer")
	c.waitText(t, "#verdict", "Controller 1 does not answer", "ask controller 2 or controller 3")
	c.waitFor(t, "[...document.querySelectorAll('#history-state .badge')].every(e => e.innerText !== 'Live')", "true")
	check(t, thaw())
	c.waitVerdict(t, serving...)

	own.Kill()
	c.waitVerdict(t, "No answer")
	register(t, q.Nodes[1], 102, "right")
	own.Start(t)
	c.waitVerdict(t, serving...)
	register(t, own, 103, "right")
	c.waitText(t, "#events", "Broker 101 registered", "Broker 102 registered", "Broker 103 registered")
	c.waitText(t, "#brokers", "102", "103")
}

func TestPageWorksWithPasswordsAndCertificates(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	for _, method := range harness.SecureMethods {
		t.Run(method, func(t *testing.T) {
			files := harness.NewSecured(t, method)
			alice, args := profile{ca: files.CA, certificate: "alice"}, []string{"--config", files.File("controller")}
			if method == "scram" {
				alice, args = profile{ca: files.CA, user: files.Login(t, "alice").User}, append(args, files.AddUsers()...)
			}
			c := startChromium(t, alice)
			y := harness.LaunchYakt(t, harness.FreeAddr(t), filepath.Join(harness.TempDir(t), "yakt"), args...)
			y.Login = files.Login(t, "admin")
			y.WaitReady(t)
			register(t, y, 101, "left")
			ask(t, y, "test", topics(101, "orders", "salaries"))

			c.open(t, "https://"+y.Addr+"/")
			c.waitVerdict(t, "No permission")
			c.waitText(t, "#brokers", "You are not authorized to see this")

			grant := kmsg.NewPtrCreateACLsRequest()
			grant.Version = 3
			for kind, name := range map[kmsg.ACLResourceType]string{
				kmsg.ACLResourceTypeCluster: "kafka-cluster", kmsg.ACLResourceTypeTopic: "orders",
			} {
				grant.Creations = append(grant.Creations, kmsg.CreateACLsRequestCreation{
					ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
					Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationDescribe,
					PermissionType: kmsg.ACLPermissionTypeAllow,
				})
			}
			ask(t, y, "test", grant)
			c.waitVerdict(t, serving...)
			c.waitText(t, "#topics", "orders")
			register(t, y, 102, "right")
			c.waitText(t, "#events", "Topic orders was created", "Broker 102 registered", "User:admin")
			c.waitText(t, "#brokers", "102")
			c.waitFor(t, "document.body.textContent.includes('salaries')", "false")

			revoke := kmsg.NewPtrDeleteACLsRequest()
			revoke.Version = 3
			revoke.Filters = []kmsg.DeleteACLsRequestFilter{{
				ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
				Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
			}}
			ask(t, y, "test", revoke)
			c.waitVerdict(t, "No permission")
			c.waitFor(t, "/orders|User:admin|right/.test(document.querySelector('main').textContent)", "false")

			c.mu.Lock()
			defer c.mu.Unlock()
			if want := map[string]int{"scram": 1}[method]; c.prompts != want {
				t.Errorf("the browser has asked for a password %d times, want %d", c.prompts, want)
			}
		})
	}
}

func TestPageStaysSmallWithManyTopicsAndEvents(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t)
	register(t, y, 101, "left")
	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#history-state", "Live")
	for i := range 20 {
		var names []string
		for j := range 5000 {
			names = append(names, fmt.Sprintf("t%05d", 5000*i+j))
		}
		ask(t, y, "test", topics(101, names...))
	}
	c.waitText(t, "#topics", "100,000", "t00000", "Page 1 of 6,667")
	c.waitText(t, "#events .event", "Topic t99999 was created")
	c.waitFor(t, "document.querySelectorAll('*').length < 3000", "true")

	c.run(t, `document.querySelector('#topics [data-action="next"]').click()`)
	c.waitText(t, "#topics", "t00015", "Page 2 of")
	c.press(t, "/", "t", "5", "4", "3", "2")
	c.waitText(t, "#topics", "10 found", "t54320", "t54329")

	// The history stands still for a reader.
	c.run(t, `document.querySelector('[data-action="earlier"]').click()`)
	c.waitText(t, "#events", "t99999", "t99900")
	c.run(t, "document.getElementById('events').scrollTop = 300")
	ask(t, y, "test", topics(101, "latest"))
	c.waitText(t, "#history-new", "Show 1 new event")
	c.waitFor(t, "document.getElementById('events').scrollTop", "300")
	c.waitText(t, "#events .event", "t99999")
	c.run(t, `document.querySelector('[data-action="newest"]').click()`)
	c.waitText(t, "#events .event", "Topic latest was created")

	c.open(t, "http://"+y.Addr+"/?topic=t00007&kind=topics")
	c.waitText(t, "#events .event", "Topic t00007 was created")
	c.waitFor(t, "document.querySelectorAll('.event').length + document.forms.filters.topic.value", "1t00007")
	for _, kind := range []string{"deletions", "partitions", "brokers", "goals", "quorum", "configs", "security"} {
		c.open(t, "http://"+y.Addr+"/?kind="+kind)
		c.waitText(t, "#history-state", "Live") // the node knows all types of this kind
	}
}
