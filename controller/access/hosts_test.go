package access

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

func TestHostsAreWrittenAsInJava(t *testing.T) {
	for address, want := range map[string]string{
		"10.0.0.1":                     "10.0.0.1",
		"::1":                          "0:0:0:0:0:0:0:1",
		"::":                           "0:0:0:0:0:0:0:0",
		"2001:0DB8::a:0:0b00":          "2001:db8:0:0:0:a:0:b00",
		"::ffff:10.0.0.1":              "10.0.0.1",
		"fe80::1%eth0":                 "fe80:0:0:0:0:0:0:1",
		"0:0:0:0:0:0:0:1":              "0:0:0:0:0:0:0:1",
		"ffff:ffff::ffff:ffff:1.2.3.4": "ffff:ffff:0:0:ffff:ffff:102:304",
		"pipe":                         "pipe",
		"":                             "",
	} {
		if got := NewHost(address).String(); got != want {
			t.Errorf("%q: got %q, want %q", address, got, want)
		}
	}
}

// The expected answers are those of Apache's class CidrUtils in Kafka 4.4.0.
func TestHostsOfACLs(t *testing.T) {
	for _, c := range []struct {
		acl     string
		matches []string
		others  []string
	}{
		{"*", []string{"10.0.0.1", "::1", "pipe"}, nil},
		{"10.0.0.1", []string{"10.0.0.1", "::ffff:10.0.0.1"}, []string{"10.0.0.10", "10.0.0.2", "::1"}},
		{"0:0:0:0:0:0:0:1", []string{"::1"}, []string{"::2", "127.0.0.1"}},
		{"::1", nil, []string{"::1"}}, // Java never writes this form
		{"::1/128", []string{"::1"}, []string{"::2", "127.0.0.1"}},
		{"10.0.0.0/8", []string{"10.0.0.0", "10.255.255.255", "::ffff:10.1.2.3"}, []string{"11.0.0.0", "::1", "pipe"}},
		{"10.1.2.3/8", []string{"10.9.9.9"}, []string{"9.255.255.255"}},
		{"192.168.1.128/25", []string{"192.168.1.128", "192.168.1.255"}, []string{"192.168.1.127", "192.168.2.0"}},
		{"10.0.0.1/32", []string{"10.0.0.1"}, []string{"10.0.0.0", "10.0.0.2"}},
		{"0.0.0.0/0", []string{"1.2.3.4", "255.255.255.255"}, []string{"::1", "pipe"}},
		{"010.000.0.0/08", []string{"10.0.0.1"}, []string{"8.0.0.1"}},
		{"2001:db8::/32", []string{"2001:db8::1", "2001:db8:ffff::"}, []string{"2001:db9::", "10.0.0.1"}},
		{"[2001:db8::]/32", []string{"2001:db8::1"}, []string{"2001:db9::"}},
		{"fe80::/10", []string{"fe80::1%eth0"}, []string{"::1"}},
		{"::/0", []string{"::1", "2001:db8::1"}, []string{"10.0.0.1", "::ffff:10.0.0.1"}},
		{"10.0.0.0/33", nil, []string{"10.0.0.0", "10.0.0.1"}},
		{"/", nil, []string{"", "10.0.0.1"}},
	} {
		for _, address := range c.matches {
			if !NewHost(address).Matches(c.acl) {
				t.Errorf("an ACL for %q does not match %s", c.acl, address)
			}
		}
		for _, address := range c.others {
			if NewHost(address).Matches(c.acl) {
				t.Errorf("an ACL for %q matches %s", c.acl, address)
			}
		}
	}
}

// Brokers since 4.4.1 read each of these spellings, and earlier ones only Java's own.
func TestDenialCountsInAnySpellingAndAGrantOnlyInJavas(t *testing.T) {
	a, _ := New("", "")
	isAllowed := func(address string, acls ...*records.AccessControlEntry) bool {
		edit := new(image.Image).Edit()
		for i, acl := range acls {
			edit.Replay(acl, int64(i))
		}
		return a.Allowed(edit.Image(), Caller{Principal: "User:app", Host: address}, Delete, Topic("orders"))
	}
	acl := func(permission kmsg.ACLPermissionType, host string) *records.AccessControlEntry {
		return &records.AccessControlEntry{
			ID: records.UUID{byte(permission)}, ResourceType: int8(TopicType), ResourceName: "orders", PatternType: image.ACLLiteral,
			Principal: "User:app", Host: host, Operation: int8(Delete), PermissionType: int8(permission),
		}
	}
	everywhere := acl(kmsg.ACLPermissionTypeAllow, "*")

	for address, spellings := range map[string][]string{
		"2001:db8::1": {"2001:db8::1", "2001:DB8:0:0:0:0:0:1", "2001:0db8::00001", "2001:db8::1%3", "2001:00db8::/32"},
		"fe80::1%lo":  {"fe80::1", "fe80:0:0:0:0:0:0:1%eth0", "fe80::%eth0/64", "[fe80::%eth0]/64"},
		"10.0.0.1":    {"010.0.0.1", "10.00.000.0001", "::ffff:10.0.0.1", "::FFFF:a00:1", "::ffff:010.0.0.1"},
		"::a00:1":     {"::010.0.0.1"},
	} {
		for _, host := range spellings {
			denial := acl(kmsg.ACLPermissionTypeDeny, host)
			if isAllowed(address, everywhere, denial) {
				t.Errorf("a denial of %s lets %s pass", host, address)
			}
			if !isAllowed("8.0.0.1", everywhere, denial) || !isAllowed("2001:db9::1", everywhere, denial) {
				t.Errorf("a denial of %s stops another client", host)
			}
			if isAllowed(address, acl(kmsg.ACLPermissionTypeAllow, host)) {
				t.Errorf("a grant to %s lets %s pass, which older brokers refuse", host, address)
			}
		}
	}

	for _, host := range []string{"localhost", "10.0.1", "0266.0.0.1", "10.0.0.1 ", "10.0.0.0/", "10.0.0.0/33", ""} {
		if !isAllowed("10.0.0.1", everywhere, acl(kmsg.ACLPermissionTypeDeny, host)) {
			t.Errorf("a denial of %q, which is no address, stops a client", host)
		}
	}
}

func TestInvalidRanges(t *testing.T) {
	for _, text := range []string{
		"", "/", "10.0.0.0", "10.0.0.0/", "/8", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0.0/8/8", "10.0.0/8",
		"10.0.0.0.0/8",
		"256.0.0.0/8", "0010.0.0.0/8", "10.0.0.0/255.0.0.0", "*/8", "example.com/8", " 10.0.0.0/8", "10.0.0.+1/8",
		"2001:db8::/129", "2001:db8::/x", "2001:db8/32", "[2001:db8::/32", "2001:db8::]/32", "::ffff:10.0.0.0/104",
		"fe80::1%eth0/64", "10.0.0.0/8:",
	} {
		if addresses, ok := ParseRange(text); ok {
			t.Errorf("%q is the range %v", text, addresses)
		}
	}
}

func BenchmarkHostMatchesRange(b *testing.B) {
	host := NewHost("2001:db8:ffff::7")
	for b.Loop() {
		host.Matches("2001:db8::/32")
		host.Matches("10.0.0.0/8")
	}
}
