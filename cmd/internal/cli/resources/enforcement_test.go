package resources

// This file compares what previews and `acls check` say about access with what real requests then do.

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/access"
	"yakt/httpapi/api"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

// An attempt is a request of a client. Its operation and its resource are spelled as the commands' flags take them.
type attempt struct{ user, host, operation, resource string }

const onCluster = "--cluster"

func allAttempts() (all []attempt) {
	for _, user := range []string{"alice", "bob", "carol", "root"} { // No ACL names carol, and root is a super user.
		for _, host := range []string{"10.0.0.0", "10.0.0.1", "10.0.0.9"} {
			for _, topic := range []string{"a", "ab"} {
				for _, operation := range []string{"create", "delete", "describe", "alter-configs"} {
					all = append(all, attempt{user, host, operation, "--topic " + topic})
				}
			}
			all = append(all, attempt{user, host, "describe", onCluster}, attempt{user, host, "idempotent-write", onCluster})
		}
	}
	return all
}

// succeeds sends the request of an attempt, and reports whether it was authorized. It restores a topic that it deletes.
func (c *cluster) succeeds(a attempt, deleteByName bool) bool {
	caller := access.Caller{Principal: "User:" + a.user, Host: a.host}
	send := func(from access.Caller, req kmsg.Request) kmsg.Response {
		resp, err := c.controller.Handle(c.t.Context(), from, req)
		if err != nil {
			c.t.Fatal(err)
		}
		decoded := req.ResponseKind() // Some responses have a type of their own until they are encoded.
		if err := decoded.ReadFrom(resp.AppendTo(nil)); err != nil {
			c.t.Fatal(err)
		}
		return decoded
	}
	name := strings.TrimPrefix(a.resource, "--topic ")
	create := func(from access.Caller) int16 {
		topics := []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}
		return send(from, &kmsg.CreateTopicsRequest{Version: 7, Topics: topics}).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
	}

	var code int16
	switch {
	case a.operation == "idempotent-write":
		code = send(caller, &kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1}).(*kmsg.InitProducerIDResponse).ErrorCode
	case a.resource == onCluster:
		code = send(caller, new(kmsg.ListPartitionReassignmentsRequest)).(*kmsg.ListPartitionReassignmentsResponse).ErrorCode
	case a.operation == "create":
		code = create(caller)
	case a.operation == "delete":
		topic, _ := c.controller.Image().TopicByName(name)
		entry := kmsg.DeleteTopicsRequestTopic{TopicID: topic.ID}
		if deleteByName {
			entry = kmsg.DeleteTopicsRequestTopic{Topic: &name}
		}
		req := &kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{entry}}
		if code = send(caller, req).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode; code == 0 {
			code = create(access.Caller{Internal: true})
		}
	case a.operation == "describe":
		req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
		code = send(caller, req).(*kmsg.MetadataResponse).Topics[0].ErrorCode
	default:
		resources := []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}}
		req := &kmsg.IncrementalAlterConfigsRequest{Resources: resources}
		code = send(caller, req).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
	}

	isDenied := code == kerr.TopicAuthorizationFailed.Code || code == kerr.ClusterAuthorizationFailed.Code
	if !isDenied && code != 0 && code != kerr.TopicAlreadyExists.Code {
		c.t.Fatalf("%v: %v", a, kerr.ErrorForCode(code))
	}
	return !isDenied
}

// A rule is an ACL, with the attempts that it is about.
type rule struct {
	permission, user, host, operation, resource string
}

// The hosts and the resources of rules, each with those of the attempts that it covers.
var (
	ruleHosts = map[string][]string{
		"*": {"10.0.0.0", "10.0.0.1", "10.0.0.9"}, "10.0.0.0/31": {"10.0.0.0", "10.0.0.1"}, "10.0.0.0": {"10.0.0.0"},
	}
	ruleResources = map[string][]string{
		onCluster:                           {onCluster},
		"--topic a --pattern-type literal":  {"--topic a"},
		"--topic a --pattern-type prefixed": {"--topic a", "--topic ab"},
		"--topic * --pattern-type literal":  {"--topic a", "--topic ab"},
	}
)

func randomRule(random *rand.Rand) rule {
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	r := rule{
		permission: pick("allow", "deny"), user: pick("alice", "alice", "bob", "*", "*", "root"), host: pick("*", "*", "10.0.0.0/31", "10.0.0.0"),
		resource: pick(onCluster, onCluster, "--topic a --pattern-type literal", "--topic a --pattern-type prefixed", "--topic * --pattern-type literal"),
	}
	if r.resource == onCluster {
		r.operation = pick("all", "create", "delete", "describe", "idempotent-write")
	} else {
		r.operation = pick("all", "create", "delete", "delete", "describe", "write", "alter-configs")
	}
	return r
}

func (r rule) flags() string {
	return fmt.Sprintf("--%s-principal %s --%[1]s-host %[3]s --operation %s %s", r.permission, r.user, r.host, r.operation, r.resource)
}

func (r rule) covers(a attempt) bool {
	return (r.user == "*" || r.user == a.user) && (r.operation == "all" || r.operation == a.operation) &&
		slices.Contains(ruleHosts[r.host], a.host) && slices.Contains(ruleResources[r.resource], a.resource)
}

func TestStatementsAboutAccessAgreeWithRealRequests(t *testing.T) {
	tier.Gate(t)
	for _, openByDefault := range []bool{false, true} {
		t.Run(fmt.Sprint("allow.everyone=", openByDefault), func(t *testing.T) { compareStatementsWithRequests(t, openByDefault) })
	}
}

func compareStatementsWithRequests(t *testing.T, openByDefault bool) {
	c := newCluster(t, cmdtest.Settings(t, fmt.Sprintf("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"+
		"super.users=User:ANONYMOUS;User:root\nallow.everyone.if.no.acl.found=%t", openByDefault), "--dummy-brokers", "1", "--metadata-version", "4.4-IV1"))
	c.wantRows("topics create a ab")
	random := rand.New(rand.NewPCG(testenv.Seed(), 0))

	// The first changes make sure that each kind of statement occurs.
	const topicA = "--topic a --pattern-type literal"
	first := []rule{{"deny", "*", "*", "delete", topicA}, {"allow", "bob", "*", "all", onCluster}, {"deny", "alice", "*", "all", topicA}}
	attempts := allAttempts()
	var stored []rule
	var before map[attempt]bool
	for round := range 60 {
		changed, verb := randomRule(random), "create"
		if round < len(first) {
			changed = first[round]
		} else if random.IntN(8) < len(stored) {
			changed = stored[random.IntN(len(stored))]
		}
		if slices.Contains(stored, changed) {
			verb = "delete"
			stored = slices.DeleteFunc(stored, func(r rule) bool { return r == changed })
		} else {
			stored = append(stored, changed)
		}
		preview := c.wantRows(fmt.Sprintf("acls %s %s --yes", verb, changed.flags()))

		after := map[attempt]bool{}
		for _, a := range attempts {
			after[a] = c.succeeds(a, false)
		}
		if problem := contradiction(preview, changed, stored, before, after); problem != "" {
			t.Fatalf("with the ACLs %v, %s:\n%s", stored, problem, preview)
		}
		for range 12 {
			a := attempts[random.IntN(len(attempts))]
			c.compareCheck(a, after[a], stored)
		}
		before = after
	}
}

// contradiction says how the outcomes of the attempts contradict a preview, or returns "". stored has the ACLs after the change.
func contradiction(preview string, changed rule, stored []rule, before, after map[attempt]bool) string {
	says := func(format string, args ...any) bool { return strings.Contains(preview, fmt.Sprintf(format, args...)) }
	bypassOccurs := map[string]bool{}
	for a, succeeds := range after {
		isExempt := a.user == "root" && says("super users are exempt")
		if says("loses access") && changed.covers(a) && succeeds && !isExempt {
			return fmt.Sprintf("%v succeeds", a)
		}
		if says("gains full access to it") && slices.Contains(ruleResources[changed.resource], a.resource) && !succeeds {
			return fmt.Sprintf("%v fails", a)
		}
		if !succeeds || a.user == "root" || a.resource == onCluster {
			continue
		}

		bypassOccurs[fmt.Sprintf("User:%s may %s", a.user, a.operation)] = true
		bypassOccurs["any user may "+a.operation] = bypassOccurs["any user may "+a.operation] || a.user == "carol"
		isDenied := slices.ContainsFunc(stored, func(r rule) bool { return r.permission == "deny" && r.covers(a) })
		isNew := !before[a] || changed.permission == "deny" && changed.covers(a) && slices.Contains(stored, changed)
		isAnnounced := says("User:%s may %s", a.user, a.operation) || says("any user may %s", a.operation)
		if isDenied && isNew && (!isAnnounced || a.operation == "delete" && !says("`yakt protect ")) {
			return fmt.Sprintf("%v succeeds in spite of a denial", a)
		}
	}

	for _, subject := range []string{"User:alice", "User:bob", "any user"} {
		for _, operation := range []string{"create", "delete"} {
			if claim := subject + " may " + operation; says("so %s", claim) && !bypassOccurs[claim] {
				return fmt.Sprintf("it is false that %s", claim)
			}
		}
	}
	return ""
}

// compareCheck expects `acls check` to predict an attempt, and also whether a deletion by name works.
func (c *cluster) compareCheck(a attempt, succeeds bool, stored []rule) {
	out := c.wantRows(fmt.Sprintf("acls check --json --principal %s --host %s --operation %s %s", a.user, a.host, a.operation, a.resource))
	var answer api.AccessCheck
	if err := json.Unmarshal([]byte(out), &answer); err != nil || answer.Allowed != succeeds {
		c.t.Fatalf("with the ACLs %v, the success of %v is %t, but the check says %s", stored, a, succeeds, out)
	}
	if a.operation == "delete" && c.succeeds(a, true) != (succeeds && !strings.Contains(out, "lacks DESCRIBE")) {
		c.t.Fatalf("with the ACLs %v, the deletion by name of %v contradicts %s", stored, a, out)
	}
}

func TestCheckAndListNameTheWaysAroundAnACL(t *testing.T) {
	c := newCluster(t, cmdtest.Settings(t,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS"))
	c.wantRows("acls create --allow-principal * --operation all --topic orders --yes")
	c.wantRows("acls create --allow-principal * --allow-host 2001:db8:0:0:0:0:0:1 --operation delete --cluster --yes")
	c.wantRows("acls create --deny-principal bob --operation delete,describe --topic orders --yes")

	const bypass = `The cluster's permission DELETE wins, so User:bob may delete the topic "orders", ` +
		"by the ACL ALLOW User:* DELETE on the cluster from 2001:db8:0:0:0:0:0:1; `yakt protect orders` prevents the deletion."
	const check = "acls check --principal bob --topic orders --operation "
	c.wantRows(check+"delete --host 2001:db8::1", "Note: "+bypass)
	c.wantRows(check+"delete", "Note: The cluster has ACLs for particular hosts, which were left out; give the client's host.")
	c.wantRows(check+"write", `Note: The principal lacks DESCRIBE on the resource, because of the ACL DENY User:bob DESCRIBE on the topic "orders". `+
		"Producers, consumers and most tools look the resource up first, and then fail.")
	c.wantRows("acls check --principal bob --user-principal User:bob --operation create-tokens",
		"Allowed. The principal needs no ACL for the tokens that it owns, has requested or renews.")

	// The web page shows these notes below the ACLs of a topic.
	var listed struct{ Notes []string }
	cluster, _ := client.Flags{Server: c.addr, Timeout: time.Minute}.HTTPClient()
	err := read(t.Context(), cluster, aclsPath+"?resourceType=TOPIC&resourceName=orders&patternType=MATCH", &listed)
	if err != nil || !slices.Equal(listed.Notes, []string{bypass}) {
		t.Errorf("the list has the notes %q: %v", listed.Notes, err)
	}
}
