package rehearsal

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

func TestCheckReportsOldTopicKeys(t *testing.T) {
	e, value := new(image.Image).Edit(), "1"
	for i, c := range [][2]string{{"a", "old.key"}, {"b", "old.key"}, {"b", "flush.ms"}} {
		e.Replay(&records.Config{ResourceType: image.ConfigTopic, ResourceName: c[0], Name: c[1], Value: &value},
			int64(i))
	}
	r := Report{image: e.Image()}
	r.checkOldKeys()
	if len(r.Problems) > 0 || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "2 of the topics") ||
		!strings.HasSuffix(r.Notes[0], "--entity-type topics --entity-name a --delete-config old.key") {
		t.Error(r.Problems, r.Notes)
	}
}

func checkFile(t *testing.T, text string) *Report {
	t.Helper()
	file := filepath.Join(t.TempDir(), "controller.properties")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := ReadSettings(config.Flags{Config: file})
	if err != nil {
		t.Fatal(err)
	}
	r := &Report{settings: s}
	r.checkSettings()
	r.checkDifferences()
	return r
}

func TestCheckNamesTheSettingThatMakesControllers(t *testing.T) {
	file := strings.Join(append(harness.NewCA(t).Stores(t, "c1"),
		"listeners=CONTROLLER://c1:9093", "controller.quorum.voters=1@c1:9093,2@c2:9093,3@c3:9093",
		"listener.security.protocol.map=CONTROLLER:SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512", ""), "\n")
	const remedy = "yakt.controller.principals=User:CN=c1,OU=kafka,O=example"

	if problems := strings.Join(checkFile(t, file).Problems, "\n"); !strings.Contains(problems, remedy) {
		t.Errorf("the check does not name the remedy: %s", problems)
	}
	if problems := checkFile(t, file+remedy).Problems; len(problems) > 0 {
		t.Errorf("the check refuses its own remedy: %s", problems)
	}
}

func TestCheckAdvisesKeysInsteadOfFlags(t *testing.T) {
	const listener = "listeners=CONTROLLER://c1:9093\n"
	flag := regexp.MustCompile(`(^| )--?[a-z]`)
	for file, want := range map[string]string{
		listener + "controller.quorum.voters=2@c2:9093,3@c3:9093":     "add 1@c1:9093",
		listener + "controller.quorum.voters=1@c1:9094,3@c3:9093":     "or node.id",
		listener + "advertised.listeners=CONTROLLER://0.0.0.0:9093\n": "advertised.listeners",
	} {
		problems := strings.Join(checkFile(t, file).Problems, "\n")
		if !strings.Contains(problems, want) || flag.MatchString(problems) {
			t.Errorf("%s\ngives: %s", file, problems)
		}
	}
	// An empty node takes its address from the voters, although Apache's directory is not empty.
	old := t.TempDir()
	if err := os.WriteFile(filepath.Join(old, "meta.properties"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	aliased := listener + "controller.quorum.voters=1@alias:9093,3@c3:9093\nlog.dirs=" + filepath.ToSlash(old)
	if r := checkFile(t, aliased); len(r.Problems) > 0 {
		t.Error(r.Problems)
	}
	wildcard := checkFile(t, "listeners=CONTROLLER://0.0.0.0:9093")
	if problems := strings.Join(wildcard.Problems, "\n"); flag.MatchString(problems) {
		t.Error(problems)
	}
}

func TestCheckShowsSuperUsersAndDifferences(t *testing.T) {
	r := checkFile(t, "listeners=CONTROLLER://c1:9093\nmax.connections=9\nsuper.users=User:admin\n"+
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n")
	page := strings.Join(append(r.settings.listApplied(), r.Notes...), "\n")
	for _, want := range []string{"super.users=User:admin", "socket.request.max.bytes=8388608", "authorization without authentication"} {
		if !strings.Contains(page, want) || strings.Count(page, "max.connections") != 1 {
			t.Errorf("want %q and one max.connections:\n%s", want, page)
		}
	}
}
