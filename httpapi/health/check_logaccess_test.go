package health

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/health/guarantee"
	"yakt/integration/harness/testenv"
	"yakt/records"
)

// checkAccess lets each voter report the same result for all brokers, from a host of its own.
func (w *world) checkAccess(result report.LogAccess) {
	for _, m := range w.Members {
		m.Node.LogAccess = map[int32]report.LogAccess{}
		result.Client.Host = fmt.Sprint("10.0.0.", m.ID)
		for b := range w.img.Brokers() {
			m.Node.LogAccess[b.ID] = result
		}
	}
}

// addACL adds an ACL on a topic, or on a prefix if the name ends with "+".
func (w *world) addACL(permission kmsg.ACLPermissionType, principal, host string, op access.Operation, name string) {
	n := w.img.EndOffset()
	acl := &records.AccessControlEntry{
		ID: records.UUID{9, byte(n), byte(n >> 8), byte(n >> 16)}, ResourceType: int8(access.TopicType), ResourceName: name,
		PatternType: image.ACLLiteral, Principal: principal, Host: host, Operation: int8(op), PermissionType: int8(permission),
	}
	if prefix, isPrefix := strings.CutSuffix(name, "+"); isPrefix {
		acl.ResourceName, acl.PatternType = prefix, image.ACLPrefixed
	}
	w.replay(acl)
}

const allow, deny = kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny

func (w *world) statusOf(name string) guarantee.Status {
	topic, _ := w.img.TopicByName(name)
	return w.Guarantee(w.img, topic).Status
}

func TestEachRunningVoterMustConfirmItsAccess(t *testing.T) {
	refused := report.LogAccess{Error: "wrong password"}
	for name, tc := range map[string]struct {
		change func(standby *Member)
		want   guarantee.Status
	}{
		"healthy":                 {func(*Member) {}, guarantee.Covered},
		"refused":                 {func(m *Member) { m.Node.LogAccess[102] = refused }, guarantee.Outside},
		"refused without replica": {func(m *Member) { m.Node.LogAccess[104] = refused }, guarantee.Covered},
		"one broker unchecked":    {func(m *Member) { delete(m.Node.LogAccess, 102) }, guarantee.Unknown},
		"older release":           {func(m *Member) { m.Node.LogAccess = nil }, guarantee.Unknown},
		"late in the survey":      {func(m *Member) { m.Node, m.Reachable = nil, false }, guarantee.Unknown},
		"refuses the survey":      {func(m *Member) { m.Node, m.CaughtUp = nil, false }, guarantee.Unknown},
		"refuses the login":       {func(m *Member) { m.Node, m.Reachable, m.CaughtUp, m.LoginFails = nil, false, false, true }, guarantee.Unknown},
		"down":                    {func(m *Member) { m.Node, m.Reachable, m.CaughtUp = nil, false, false }, guarantee.Covered},
		"no voter":                {func(m *Member) { m.Role, m.Node.LogAccess = "observer", nil }, guarantee.Covered},
		"quarantined":             {func(m *Member) { m.Node.SetAside, m.Node.LogAccess = "a copy", nil }, guarantee.Covered},
		"denied by default":       {func(m *Member) { m.Node.LogAccess[102] = report.LogAccess{Open: report.Denied} }, guarantee.Outside},
		"denied without replica":  {func(m *Member) { m.Node.LogAccess[104] = report.LogAccess{Open: report.Denied} }, guarantee.Covered},
		"default unconfirmed":     {func(m *Member) { m.Node.LogAccess[102] = report.LogAccess{} }, guarantee.Unknown},
	} {
		w := newWorld(true)
		w.confirm()
		w.add(allThree, allThree)
		tc.change(&w.Members[2])
		if got := w.statusOf("t"); got != tc.want {
			t.Errorf("a standby that is %s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestStatusNamesTheStandbyWhoseLoginFails(t *testing.T) {
	w := newWorld(true)
	w.confirm()
	w.add(allThree, allThree)
	w.Members[2].Node.LogAccess[102] = report.LogAccess{Error: "wrong password"}
	report := w.Status(w.img)
	if text := fmt.Sprint(report.Checks); !strings.Contains(text, "controller 3 cannot query it: wrong password") ||
		!advises([]Check{guaranteeNote(report)}, AllowSizes) {
		t.Errorf("got %s", text)
	}
}

func TestTopicThatACustomAuthorizerDeniesIsOutsideAlone(t *testing.T) {
	w := newWorld(true)
	w.confirm()
	w.add(allThree, allThree)
	w.place("secret", 3, false)
	secret, _ := w.img.TopicByName("secret")
	w.checkAccess(report.LogAccess{Open: report.Allowed, DeniedTopics: []records.UUID{secret.ID}})
	note := guaranteeNote(w.Status(w.img))
	if w.statusOf("t") != guarantee.Covered || note.Total != 1 || !advises([]Check{note}, GrantRead) || strings.Contains(note.Remedy, "`") {
		t.Errorf("got %+v", note)
	}
}

// TestVerdictsAndRemedyAgreeWithTheBrokersAuthorizer has enough topics for the shortcuts of a scan.
func TestVerdictsAndRemedyAgreeWithTheBrokersAuthorizer(t *testing.T) {
	r := testenv.Rand()
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	grant := regexp.MustCompile("`yakt acls create --allow-principal (\\S+)(?: --allow-host (\\S+))? --operation read --topic '?([^ ']+)'?( --res)?")
	for run := range 60 {
		w := newWorld(true)
		w.confirm()
		w.add(allThree, allThree)
		for i := range 80 {
			w.place(fmt.Sprint("s", i), 3, false)
		}
		principal, allowEveryone := pick("User:c", access.Anonymous), pick("true", "false")
		atBrokers, _ := access.New("", allowEveryone)
		open := map[string]report.Permission{"true": report.Allowed, "false": report.Denied}[allowEveryone]
		w.checkAccess(report.LogAccess{Client: report.BrokerClient{Principal: principal}, Open: open, Restricted: report.Denied})

		hasDenials := run%2 == 0
		for range r.IntN(6) {
			permission := allow
			if hasDenials && r.IntN(3) == 0 {
				permission = deny
			}
			op := []access.Operation{access.Read, access.Describe, access.Write, access.All}[r.IntN(4)]
			w.addACL(permission, pick(principal, "User:*", "User:app"), pick("*", "*", "10.0.0.2"), op, pick("*", "s+", "s7+", "s70", "s79", "t"))
		}

		may := func(img *image.Image, principal, host string, op access.Operation, topic string) bool {
			return atBrokers.Allowed(img, access.Caller{Principal: principal, Host: host}, op, access.Topic(topic))
		}
		outside := 0
		for topic := range w.img.Topics() {
			want := guarantee.Covered
			for _, host := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
				if !may(w.img, principal, host, access.Read, topic.Name) || !may(w.img, principal, host, access.Describe, topic.Name) {
					want = guarantee.Outside
				}
			}
			if got := w.statusOf(topic.Name); got != want {
				t.Fatalf("%s is %s, want %s", topic.Name, got, want)
			}
			if want == guarantee.Outside {
				outside++
			}
		}
		if got := w.Status(w.img).Guarantee; got != (GuaranteeCounts{Outside: outside}) {
			t.Fatalf("the scan counts %+v, want %d outside", got, outside)
		}

		before := w.img
		for range 6 {
			for _, match := range grant.FindAllStringSubmatch(guaranteeNote(w.Status(w.img)).Remedy, -1) {
				host, name := match[2], match[3]
				if host == "" {
					host = "*"
				}
				if match[4] != "" {
					name += "+"
				}
				w.addACL(allow, match[1], host, access.Read, name)
			}
		}
		if note := guaranteeNote(w.Status(w.img)); note.Total > 0 && !(hasDenials && advises([]Check{note}, RemoveDenial)) {
			t.Fatalf("the note stays: %+v", note)
		}
		for topic := range w.img.Topics() {
			for _, user := range []string{"User:app", access.Anonymous} {
				if may(before, user, "10.9.9.9", access.Read, topic.Name) != may(w.img, user, "10.9.9.9", access.Read, topic.Name) {
					t.Fatalf("the remedy changes whether %s may read %s", user, topic.Name)
				}
			}
		}
	}
}

func TestStatusWarnsExactlyIfAPartitionCouldWaitForAccess(t *testing.T) {
	refuse := func(w *world) { w.Members[2].Node.LogAccess[102] = report.LogAccess{Error: "wrong password"} }
	denyTopics := func(w *world) {
		w.checkAccess(report.LogAccess{Client: report.BrokerClient{Principal: "User:c"}, Open: report.Denied})
	}
	allowUnclean := func(w *world) {
		w.replay(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "t", Name: guarantee.UncleanKey, Value: new("true")})
	}
	turnOff := func(w *world) { w.Members[0].Node.Recoveries, w.Members[0].Node.RecoveryOff = nil, true }
	for name, tc := range map[string]struct {
		replicas []int32
		changes  []func(*world)
		// advice is the first remedy, or "" if there must be no warning.
		advice Action
	}{
		"healthy":                     {allThree, nil, ""},
		"a standby's login fails":     {allThree, []func(*world){refuse}, AllowSizes},
		"the topic is denied":         {allThree, []func(*world){denyTopics}, GrantRead},
		"one unreadable replica":      {[]int32{102}, []func(*world){refuse}, ""},
		"one denied replica":          {[]int32{102}, []func(*world){denyTopics}, ""},
		"replicas on other brokers":   {[]int32{101, 103}, []func(*world){refuse}, ""},
		"unclean elections":           {allThree, []func(*world){refuse, allowUnclean}, ""},
		"Apache's behavior is chosen": {allThree, []func(*world){refuse, turnOff}, ""},
	} {
		w := newWorld(true)
		w.confirm()
		w.add(tc.replicas, tc.replicas)
		for _, change := range tc.changes {
			change(w)
		}

		warnings := slices.DeleteFunc(w.Status(w.img).Checks, func(c Check) bool {
			return c.Code != "BROKER_LOGS_UNCHECKED" || c.Severity != Warning
		})
		hasBothRemedies := len(warnings) == 1 && advises(warnings, tc.advice) && strings.Contains(warnings[0].Remedy, "recovery.enable=false")
		if (tc.advice == "" && len(warnings) > 0) || (tc.advice != "" && !hasBothRemedies) {
			t.Errorf("%s: the warnings are %+v", name, warnings)
		}
	}
}
