package groups

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/text/encoding/unicode"
)

// untouched has the offsets of billing in a new fixture.
const untouched = "orders-0=4 orders-1=7"

func TestResetGoesWhereItsPreviewSays(t *testing.T) {
	for _, test := range []struct{ flags, preview, want string }{
		{"--to-earliest", "skip 0 offsets, and read 11 again", "orders-0=0 orders-1=0"},
		{"--to-latest", "skip 9 offsets, and read 0 again", "orders-0=10 orders-1=10"},
		{"--to-offset 5", "skip 1 offset, and read 2 again", "orders-0=5 orders-1=5"},
		{"--to-offset 99", "outside the log", "orders-0=10 orders-1=10"},
		{"--shift-by=-5", "orders-0 is outside the log", "orders-0=0 orders-1=2"},
		{"--shift-by 9223372036854775807", "skip 9 offsets", "orders-0=10 orders-1=10"},
		{"--to-time 2026-03-01T12:02:30Z", "read 5 again", "orders-0=3 orders-1=3"},
		{"--to-time 2999-01-01", "in the future", "orders-0=10 orders-1=10"},
		{"--to-earliest --topic orders:1", "read 7 again", "orders-0=4 orders-1=0"},
		{"--to-latest --topic refunds", "no offset yet", untouched + " refunds-0=10 refunds-1=10"},
	} {
		t.Run(test.flags, func(t *testing.T) {
			f := newFixture(t)
			line := "reset billing --save old.csv " + test.flags
			f.run(line, 1, test.preview, "add --yes")
			f.run(line+" --yes --dry-run", 0, test.preview)
			f.checkOffsets("billing", untouched)

			out := f.run(line+" --yes", 0)
			f.checkOffsets("billing", test.want)
			f.run(line+" --yes", 1, "old.csv exists")

			f.run(printedCommand(out), 0)
			f.checkOffsets("billing", untouched)
		})
	}
}

// printedCommand returns the arguments of the command in an output.
func printedCommand(out string) string {
	_, command, _ := strings.Cut(out, "`yakt groups ")
	command, _, _ = strings.Cut(command, "`")
	return command
}

func TestRefusedResetChangesNothing(t *testing.T) {
	healthy := func(*fixture) {}
	for _, test := range []struct {
		want, flags string
		code        int
		prepare     func(*fixture)
	}{
		{"stop its consumers first", "--to-earliest", 1, func(f *fixture) { f.join("billing", "orders") }},
		{"cannot find the end of orders-1", "--to-earliest", exitIncomplete, func(f *fixture) {
			f.fail(kmsg.ListOffsets, kfake.Fault{Topic: "orders", Partitions: []int32{1}})
		}},
		{"cannot find the end of orders-0", "--to-time 1h", exitIncomplete, func(f *fixture) {
			byTime := func(req kmsg.Request) bool {
				return req.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp > 0
			}
			f.fail(kmsg.ListOffsets, kfake.Fault{When: byTime})
		}},
		{"cannot be read", "--to-earliest --topic orders", exitIncomplete, func(f *fixture) {
			isOfReset := func(req kmsg.Request) bool { return req.(*kmsg.OffsetFetchRequest).RequireStable }
			f.fail(kmsg.OffsetFetch, kfake.Fault{When: isOfReset})
		}},
		{"the permission Read on the group", "--to-earliest", 1, func(f *fixture) {
			f.fail(kmsg.OffsetCommit, kfake.Fault{Err: kerr.GroupAuthorizationFailed})
		}},
		{"no offset in refunds-0 to shift", "--shift-by 1 --topic orders --topic refunds", 1, healthy},
		{"the partition does not exist", "--to-earliest --topic orders:0,2", exitIncomplete, healthy},
		{"the topic does not exist", "--to-earliest --topic orders --topic order", 1, healthy},
		{"neither TOPIC nor", "--to-earliest --topic orders:", 1, healthy},
		{"must not be negative", "--to-offset=-1", 1, healthy},
		{"say where to go", "", 1, healthy},
		{"--save", "--to-earliest --save missing/old.csv", 1, healthy},
	} {
		t.Run(test.want, func(t *testing.T) {
			f := newFixture(t)
			test.prepare(f)
			f.run("reset billing --yes "+test.flags, test.code, test.want)
			f.checkOffsets("billing", untouched)
		})
	}
}

func TestMisspeltGroupIsNotCreated(t *testing.T) {
	f := newFixture(t)
	f.run("reset biling --to-latest --topic orders --yes", 1, "does not exist")
	f.checkOffsets("biling", "")
}

func TestResetLeavesTheInternalTopicsOfKafkaStreamsAlone(t *testing.T) {
	f := newFixture(t)
	f.must(f.brokers.CreateTopic("billing-sums-repartition", 1, nil))
	f.commit("billing", "billing-sums-repartition", 0)
	f.run("reset billing --to-earliest --yes", 1, "name its input topics")
	f.run("reset billing --to-earliest --topic orders --yes", 0, "keeps its state stores")
}

func TestDeletionNeedsConsentAndCanBeUndone(t *testing.T) {
	f := newFixture(t)
	f.join("busy", "refunds")
	f.run("delete billing", 1, "billing classic Empty 0 2 9 0", "add --yes")
	f.run("delete billing --yes --dry-run", 0)
	f.run("delete billing busy --yes", 1, "stop its consumers first")
	f.run("delete billing biling --yes", 1, "does not exist")
	f.checkOffsets("billing", untouched)

	out := f.run("delete billing --save old.csv --yes", 0)
	f.checkOffsets("billing", "")
	f.run(printedCommand(out), 0)
	f.checkOffsets("billing", untouched)
}

func TestRefusedDeletionFails(t *testing.T) {
	f := newFixture(t)
	f.fail(kmsg.DeleteGroups, kfake.Fault{Group: "audit", Err: kerr.GroupAuthorizationFailed})
	f.run("delete audit billing --yes", 1, `Deleted the group "billing"`, `cannot delete the group "audit"`)
}

func TestSavedListRestoresEachGroup(t *testing.T) {
	f := newFixture(t)
	f.run("list --save all.csv", 0)
	f.run("reset audit --to-earliest --yes", 0)
	f.run("reset audit --from-file all.csv --yes", 0)
	f.checkOffsets("audit", "orders-0=9 refunds-0=9")
}

func TestFileIsReadAsPeopleSaveIt(t *testing.T) {
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("orders,0,4\r\norders,1,7\r\n")
	want := map[partitionID]int64{{"orders", 0}: 4, {"orders", 1}: 7}
	for text, wantError := range map[string]string{
		"orders,0,4\norders,1,7":                            "",
		"\ufefforders,0,4\r\n\r\n \r\norders, 1, 7\r\n,,\n": "",
		"orders,0,4\rorders,1,7\r":                          "",
		utf16:                                               "",
		"\"a,b\",orders,0,4\nother,orders,0,1\norders,1,7": "",
		"other,orders,0,1":       "no offsets of the group",
		"orders,0,4\norders,0,5": "line 2 gives orders-0 a second offset",
		"orders,0,4\norders;1;7": "line 2 is neither",
		"orders,0,1.2E+10":       "line 1 is neither",
		"orders,0,-2":            "line 1 is neither",
	} {
		file := t.TempDir() + "/offsets.csv"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := loadOffsets(file, "a,b")
		if wantError == "" && !maps.Equal(got, want) || wantError != "" && (err == nil || !strings.Contains(err.Error(), wantError)) {
			t.Errorf("%q: got %v, %v; want the error %q", text, got, err, wantError)
		}
	}
}
