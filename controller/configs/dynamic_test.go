package configs

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestDynamicConfigsAreCheckedLikeInABroker compares with Apache's classes, see
// testdata/Dynamic.java.
func TestDynamicConfigsAreCheckedLikeInABroker(t *testing.T) {
	file, err := os.ReadFile("testdata/dynamic.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(file)), "\n")
	if len(lines) != 1+len(brokerTypes) {
		t.Fatalf("the file has %d configs, and brokers.txt has %d", len(lines)-1, len(brokerTypes))
	}
	samples := strings.Split(lines[0], "|")
	// A running broker refuses the first two. It takes the others for -1.
	stricter := []string{
		"max.connections=0", "max.connection.creation.rate=0",
		"log.retention.ms=-2", "log.retention.ms=-3", "log.retention.ms=-131073",
	}
	for _, line := range lines[1:] {
		words := strings.Fields(line)
		switch name := words[0]; words[1] {
		case "read-only":
			if wrong := CheckDynamic(name, "1", false); !strings.Contains(wrong, "cannot change at run time") {
				t.Errorf("%s is read-only, got %q", name, wrong)
			}
		case "per-broker":
			if !NeedsBroker(name) || !strings.Contains(CheckDynamic(name, "1", true), "cannot be a default") {
				t.Errorf("%s needs a broker and its id", name)
			}
		default:
			for i, value := range samples {
				want := words[2][i] == '+' && !slices.Contains(stricter, name+"="+value)
				got := CheckDynamic(name, value, true) == ""
				undecided := NeedsBroker(name) || name == "max.connections.per.ip" && value == "0"
				if got != want && (want || !undecided) {
					t.Errorf("%s=%s: accepted %v, want %v", name, value, got, want)
				}
			}
		}
	}
}

func TestClientMetricsPatternsHaveJavasSyntax(t *testing.T) {
	for _, pattern := range []string{
		`app-.*`, `(?!test-).*`, `.*(?<!-canary)`, `a*+b++c?+`, `(?>a|b)c`, `(a)\1`, `(?<n>a)\k<n>`, `a{2000}`,
		`(?i)a`, `(?x) a # (`, `\Qa(\E+`, `\h\R\Z`, `[a-z&&[^x]]`, `[]a]`, `[\w-.]`,
		`\p{Alpha}\p{IsLatin}\pL`, `\u00e4`,
	} {
		if wrong := CheckMatch("client_id=" + pattern); wrong != "" {
			t.Errorf("%s: %s", pattern, wrong)
		}
	}
	for _, pattern := range []string{
		`(`, `a)`, `(?!a`, `*a`, `a**`, `a+++`, `a{`, `a{x}`, `[a`, `[]`, `[z-a]`, `[\1]`, `a\`, `\y`, `\k<n>`,
		`(?P<n>a)`, `(?<n>a)(?<n>b)`, `(?<1>a)`, `(?z)`, `(?i)*`, `\p{Nothing}`, `\p{`, `\u12`, `(a)(?<!\1)`,
	} {
		if CheckMatch("client_id="+pattern) == "" {
			t.Errorf("%s is accepted", pattern)
		}
	}
}

func TestRangeInAPatternMayHaveANamedCharacter(t *testing.T) {
	for pattern, want := range map[string]bool{
		`[a-\N{LATIN SMALL LETTER Z}]`: true,
		`[\N{DIGIT ZERO}-9]`:           true,
		`[\N{DIGIT ZERO}-\d]`:          false,
	} {
		if wrong := CheckMatch("client_id=" + pattern); (wrong == "") != want {
			t.Errorf("%s: the answer is %q, want accepted=%v", pattern, wrong, want)
		}
	}
}

// TestOnlyPasswordsAmongDynamicConfigsAreHidden includes the throttle rates, which tools read back.
func TestOnlyPasswordsAmongDynamicConfigsAreHidden(t *testing.T) {
	for name := range dynamic {
		if dynamic[name] && BrokerSensitive(name) && BrokerType(name) != kmsg.ConfigTypePassword {
			t.Errorf("%s is hidden", name)
		}
	}
}

func TestDefaultCleanupPolicyNamesNoPolicyTwice(t *testing.T) {
	for value, want := range map[string]bool{"compact,delete": true, "": true, "delete, delete": false} {
		if wrong := CheckDynamic("log.cleanup.policy", value, true); (wrong == "") != want {
			t.Errorf("log.cleanup.policy=%q: the answer is %q, want accepted=%v", value, wrong, want)
		}
	}
}
