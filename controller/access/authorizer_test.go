package access

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

// vector is one line of testdata/authorizer.jsonl.gz: a set of ACLs, and the right answers to some
// questions. An ACL has a resource type, pattern type, name, principal, host, operation and
// permission.
type vector struct {
	Case     int
	Kind     string
	Config   map[string]string
	ACLs     [][7]string
	Requests []struct {
		Principal, Host string
		Actions         [][4]string // operation, resource type, name, answer
		ByType          [][3]string // operation, resource type, answer
	}
}

// TestAuthorizerKeepsKafkasRule reads another file of the same format if YAKT_AUTHORIZER_VECTORS
// names one.
func TestAuthorizerKeepsKafkasRule(t *testing.T) {
	file, err := os.Open(cmp.Or(os.Getenv("YAKT_AUTHORIZER_VECTORS"), "testdata/authorizer.jsonl.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(unpacked)
	lines.Buffer(nil, 64<<20)
	questions := 0
	for lines.Scan() {
		var v vector
		if err := json.Unmarshal(lines.Bytes(), &v); err != nil {
			t.Fatal(err)
		}
		questions += v.check(t)
	}
	if lines.Err() != nil || questions == 0 {
		t.Fatalf("read %d questions: %v", questions, lines.Err())
	}
	t.Logf("%d questions", questions)
}

// check compares all answers and returns their number.
func (v *vector) check(t *testing.T) (questions int) {
	a, err := New(v.Config["super.users"], v.Config["allow.everyone.if.no.acl.found"])
	if err != nil {
		t.Fatal(err)
	}
	// The answers are those of Kafka 4.4.0, to which a denial of ::1 names no address. hosts_test.go has what it does here.
	for n, acl := range v.ACLs {
		if acl[4] == "::1" && acl[6] == "DENY" {
			v.ACLs[n][4] = "no address"
		}
	}
	i := withACLs(v.ACLs)
	answer := func(allowed bool) string {
		if allowed {
			return "ALLOWED"
		}
		return "DENIED"
	}
	for _, r := range v.Requests {
		from := Caller{Principal: r.Principal, Host: r.Host}
		for _, q := range r.Actions {
			on := Resource{resourceType(q[1]), q[2]}
			if got := answer(a.Allowed(i, from, operation(q[0]), on)); got != q[3] {
				t.Errorf("case %d (%s): %s from %s, %v: got %s", v.Case, v.Kind, r.Principal, r.Host, q, got)
			}
		}
		for _, q := range r.ByType {
			if got := answer(a.decideOnAny(i, from, operation(q[0]), resourceType(q[1])).Allowed); got != q[2] {
				t.Errorf("case %d (%s): %s from %s, by type %v: got %s", v.Case, v.Kind, r.Principal, r.Host, q, got)
			}
		}
		questions += len(r.Actions) + len(r.ByType)
	}
	return questions
}

func operation(name string) Operation { return Operation(slices.Index(operationNames[:], name)) }

func resourceType(name string) ResourceType {
	for t := TopicType; t <= UserType; t++ {
		if t.String() == name {
			return t
		}
	}
	panic("no resource type " + name)
}

// withACLs returns an image with these ACLs, in the form of the vectors.
func withACLs(acls [][7]string) *image.Image {
	e := new(image.Image).Edit()
	for n, a := range acls {
		r := &records.AccessControlEntry{
			ResourceType:   int8(resourceType(a[0])),
			PatternType:    image.ACLLiteral,
			ResourceName:   a[2],
			Principal:      a[3],
			Host:           a[4],
			Operation:      int8(operation(a[5])),
			PermissionType: deny,
		}
		r.ID[0], r.ID[1], r.ID[2] = 1, byte(n>>8), byte(n)
		if a[1] == "PREFIXED" {
			r.PatternType = image.ACLPrefixed
		}
		if a[6] == "ALLOW" {
			r.PermissionType = deny + 1
		}
		e.Replay(r, int64(n))
	}
	return e.Image()
}

func TestSuperUsersNeedAType(t *testing.T) {
	if _, err := New("User:a;b", ""); err == nil || !strings.Contains(err.Error(), "User:b") {
		t.Errorf("got %v", err)
	}
}

func TestOnlyKafkasTrueOpensResourcesWithoutACLs(t *testing.T) {
	for value, want := range map[string]bool{" TRUE\t": true, "true\x00": true, "true\u00a0": false, "yes": false} {
		a, _ := New("", value)
		if got := a.Allowed(withACLs(nil), Caller{Principal: "User:a"}, Read, Topic("orders")); got != want {
			t.Errorf("with the value %q, access is %v, want %v", value, got, want)
		}
	}
}

// BenchmarkAllowed decides with 10,000 ACLs on 1,000 topics.
func BenchmarkAllowed(b *testing.B) {
	var acls [][7]string
	for topic := range 1000 {
		for user := range 10 {
			acls = append(acls, [7]string{
				"TOPIC", "LITERAL", fmt.Sprintf("topic-%d", topic), fmt.Sprintf("User:%d", user), "*", "READ", "ALLOW",
			})
		}
	}
	i := withACLs(acls)
	a, _ := New("", "")
	from := Caller{Principal: "User:7", Host: "192.0.2.1"}
	b.ReportAllocs()
	for n := 0; b.Loop(); n++ {
		if !a.Allowed(i, from, Read, Topic(acls[n%len(acls)][2])) {
			b.Fatal("denied")
		}
	}
}
