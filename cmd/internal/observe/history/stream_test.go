package history_test

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"unicode"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/integration/harness/tier"
)

const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"

func (n *running) grant(principal string, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) {
	n.do(admin, &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: principal, Host: "*", Operation: op, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}})
}

func (n *running) revoke(principal string, kind kmsg.ACLResourceType) {
	n.do(admin, &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kind, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: &principal,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}})
}

// page returns a page over HTTP, or the detail of its problem.
func (n *running) page(query string, headers ...string) (page events.Page, status int, detail string) {
	n.t.Helper()
	resp, err := get(n.t.Context(), n.Addr(), query, headers...)
	if err != nil {
		n.t.Fatal(err)
	}
	defer resp.Body.Close()
	var body struct {
		events.Page
		Detail string
	}
	if err := json.NewDecoder(resp.Body).Decode(&body); err != nil {
		n.t.Fatal(err)
	}
	return body.Page, resp.StatusCode, body.Detail
}

func TestStreamContinuesAPageAndResumes(t *testing.T) {
	t.Parallel()
	n := single(t, "", 1)
	n.create("a", "b")
	page, _, _ := n.page("limit=1&type=topic")
	wantTopicEvents(t, page.Events, creationOf("b"))
	n.create("c")
	fromPage, fromNow := mustFollow(t, n.Addr(), "type=topic&after="+page.Next), mustFollow(t, n.Addr(), "type=topic")
	n.delete(alice, "a")
	c := fromPage.want(t, creationOf("c"))
	resumed := mustFollow(t, n.Addr(), "type=topic&after="+page.Next, "Last-Event-ID", c.ID)
	for _, s := range []*stream{fromPage, fromNow, resumed} {
		e := s.want(t, deletionOf("a"))
		hidden := func(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }
		if e.ClientID != alice.ClientID || strings.ContainsFunc(s.raw.String(), hidden) {
			t.Errorf("the stream has %q", s.raw.String())
		}
	}
	n.stop()
	if e, err := fromNow.next(); err == nil {
		t.Errorf("a stopped node sends %+v", e)
	}
}

func TestPagesBetweenTwoIDsEnd(t *testing.T) {
	t.Parallel()
	n := single(t, "", 1)
	n.create(numbered("t", 0, 6)...)
	all := n.all(events.Query{Types: []events.Type{events.TopicCreated}})
	for from := range all {
		for to := range all {
			var got []events.Event
			for page, pages := (events.Page{Next: all[from].ID, More: true}), 0; page.More; pages++ {
				if pages > len(all) {
					t.Fatalf("the pages from %d to %d do not end: %+v", from, to, page)
				}
				page, _, _ = n.page("limit=2&after=" + page.Next + "&before=" + all[to].ID)
				got = append(got, page.Events...)
			}
			wantTexts(t, got, texts(all[from+1:max(from+1, to)])...)
		}
	}
}

func TestBadQueriesNameTheRemedy(t *testing.T) {
	t.Parallel()
	n := single(t, "", 0)
	for query, want := range map[string]string{
		"since=yesterday": "such as 90m or 7d",
		"after=12":        "such as 3-1207",
		"broker=one":      "use a whole number",
		"limit=0":         "from 1 to 1000",
		"topic=a*":        "characters other than",
		"type=deleted":    "such as topic.deleted",
		"after=1-9999":    "from another cluster",
	} {
		if _, status, detail := n.page(query); status/100 != 4 || !strings.Contains(detail, want) {
			t.Errorf("%s: %d %s", query, status, detail)
		}
	}
	off := single(t, "yakt.history.retention.bytes=0", 0)
	if _, status, detail := off.page(""); status != http.StatusNotFound || !strings.Contains(detail, "keeps no history") {
		t.Errorf("without a history: %d %s", status, detail)
	}
}

func TestCallersSeeWhatTheirACLsAllow(t *testing.T) {
	t.Parallel()
	const anyone = "User:ANONYMOUS"
	n := single(t, authorizer, 1)
	req := creation(1, 1, "mine", "hidden")
	req.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("1000")}}
	n.do(admin, req)
	n.configure(kmsg.ConfigResourceTypeTopic, "mine", "retention.ms", "2000")
	denied := func(queries ...string) {
		t.Helper()
		for _, query := range queries {
			s, err := follow(t, n.Addr(), query)
			if _, status, _ := n.page(query); status != http.StatusForbidden || err != nil || s.status != status {
				t.Errorf("%q: %d, %v", query, status, err)
			}
		}
	}
	denied("", "topic=mine")

	n.grant(anyone, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "mine")
	denied("topic=hidden", "principal=User:admin")
	s := mustFollow(t, n.Addr(), "since=1h")
	n.delete(alice, "hidden")
	n.delete(alice, "mine")
	for _, want := range []topicEvent{creationOf("mine"), deletionOf("mine")} {
		if e := s.want(t, want); e.Principal+e.ClientID+e.Address != "" || e.Values != nil {
			t.Errorf("a reader of the topic sees %+v", e)
		}
	}
	n.revoke(anyone, kmsg.ACLResourceTypeTopic)
	n.create("mine")
	if e, err := s.next(); err == nil || !strings.Contains(err.Error(), "TOPIC_AUTHORIZATION_FAILED") {
		t.Errorf("after the revocation: %+v, %v", e, err)
	}

	n.grant(anyone, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeCluster, "kafka-cluster")
	n.configure(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "5")
	page, _, _ := n.page("principal=admin&type=topic,broker")
	wantTexts(t, page.Events, "Broker 101 registered: listeners = PLAINTEXT://h:1.")
	if page.Events[0].Address != admin.Host {
		t.Errorf("an operator sees %+v", page.Events[0])
	}
	s = mustFollow(t, n.Addr(), "type=topic")
	n.revoke(anyone, kmsg.ACLResourceTypeCluster)
	if e, err := s.next(); err == nil || !strings.Contains(err.Error(), "CLUSTER_AUTHORIZATION_FAILED") {
		t.Errorf("after the revocation: %+v, %v", e, err)
	}
}

func TestStreamEndsWithItsUser(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	settings := settingsWith(t, "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\n"+
		"sasl.enabled.mechanisms=SCRAM-SHA-256\n", "--add-scram", "SCRAM-SHA-256=[name=bob,password=secret]")
	n := start(t, settings)
	s := mustFollow(t, n.Addr(), "type=topic",
		"Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("bob:secret")))
	n.do(admin, &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "bob", Mechanism: 1}},
	})
	if e, err := s.next(); err == nil || !strings.Contains(err.Error(), "SASL_AUTHENTICATION_FAILED") {
		t.Errorf("after the deletion: %+v, %v", e, err)
	}
}
