package promises

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// Paths in /get_metadata that change without a request.
var (
	// byRestart: a new leader, and a node at a new address.
	byRestart = regexp.MustCompile(`^\.(offset|epoch|timestamp|controllers|voters\[\d+\]\.endpoints)`)
	// byMigration: a new quorum.
	byMigration = regexp.MustCompile(`^\.(offset|epoch|timestamp|controllers|voters)`)
	// byLoss: a new quorum that skips the epochs and producer ids of records that may be lost.
	byLoss = regexp.MustCompile(byMigration.String() + `|^\.producerIds|\.(leaderEpoch|partitionEpoch)$`)
)

// stored is the directory of a killed node, and the metadata that it has served last.
type stored struct {
	dir, addr, metadata string
}

// store lets a program write a directory with the same kinds of records in its snapshots and in
// the log after them. The node is killed, so its last writes are only in the write-ahead log.
func store(t *testing.T, p program, firstRelease bool) stored {
	t.Helper()
	dir := newDir(t)
	round := func(n int, properties ...string) *harness.Yakt {
		if !firstRelease {
			properties = append(properties, withSecurity...)
		}
		y := p.serve(t, dir, properties...)
		changeTopics(t, y, n)
		if !firstRelease {
			changeSecurity(t, y, n)
		}
		return y
	}
	y := round(1, "metadata.log.max.record.bytes.between.snapshots=200")
	filler := 0
	harness.Eventually(t, patience, "a log whose start is only in snapshots", func() error {
		if y.LogStart(t) > 0 {
			return nil
		}
		filler++
		call(t, y, "POST", "/create_topic", fmt.Sprintf(`{"name":"filler-%d"}`, filler))
		return fmt.Errorf("the log starts at 0 after %d more topics", filler)
	})
	y.Stop(t)
	y = round(2)
	_, metadata := call(t, y, "GET", "/get_metadata", "")
	y.Kill()
	return stored{dir, y.Addr, metadata}
}

// copied returns the same data in another directory.
func (s stored) copied(t *testing.T) stored {
	dir := newDir(t)
	must(t, os.CopyFS(dir, os.DirFS(s.dir)))
	s.dir = dir
	return s
}

// opensWhole starts a program on a directory, and checks the node with servesWhole.
func opensWhole(t *testing.T, p program, dir, metadata string, mayChange *regexp.Regexp) string {
	t.Helper()
	return servesWhole(t, p, p.serve(t, dir, withSecurity...), metadata, mayChange)
}

// servesWhole checks that a node of a program serves the metadata, except for the paths that may
// change, and accepts a change. It stops the node, and returns the metadata after that change.
func servesWhole(t *testing.T, p program, y *harness.Yakt, metadata string, mayChange *regexp.Regexp) string {
	t.Helper()
	_, served := call(t, y, "GET", "/get_metadata", "")
	before, after := values(t, metadata, mayChange), values(t, served, mayChange)
	if p == todaysProgram(t) {
		before.keptIn(t, after, "today's program has lost")
	} else { // it lacks the fields that were added since
		after.keptIn(t, before, "only the released program has")
	}
	topic := fmt.Sprintf(`{"name":"after-%d"}`, y.MustMetadata(t).Offset)
	if status, text := call(t, y, "POST", "/create_topic", topic); status >= 300 {
		t.Errorf("%s accepts no change: %s", p, text)
	}
	_, served = call(t, y, "GET", "/get_metadata", "")
	y.Stop(t)
	return served
}

// values returns each value of a JSON document with its path, and the length of each list.
func values(t *testing.T, text string, except *regexp.Regexp) names {
	all := names{}
	walkJSON(t, text, func(path string, value any) {
		if list, ok := value.([]any); ok {
			value = fmt.Sprint(len(list), " elements")
		}
		if _, isObject := value.(map[string]any); !isObject && !except.MatchString(path) {
			all[fmt.Sprintf("%s = %v", path, value)] = true
		}
	})
	return all
}

// dump returns the records of a directory's snapshots and log, with the secrets that HTTP hides.
func dump(t *testing.T, p program, dir string) string {
	snapshots := sourceFiles(t, dir, "__cluster_metadata-0/*.checkpoint")
	if len(snapshots) == 0 {
		t.Fatalf("%s has no snapshot", dir)
	}
	return p.run(t, slices.Concat([]string{"dump", "--secrets"}, snapshots, []string{dir})...)
}

// hasRecords checks that the test itself covers these types.
func hasRecords(t *testing.T, dumped, types string) {
	t.Helper()
	for name := range strings.FieldsSeq(types) {
		if !strings.Contains(dumped, `"type":"`+name+`Record"`) {
			t.Errorf("the directory has no %sRecord", name)
		}
	}
}

const firstRecords = `RegisterBroker UnregisterBroker BrokerRegistrationChange Topic RemoveTopic Partition
	PartitionChange Config FeatureLevel ProducerIds RegisterController`

func TestDirectoryOfTheFirstReleaseOpensWhole(t *testing.T) {
	long(t)
	current := todaysProgram(t)
	s := store(t, programOf(t, firstReleased), true)
	hasRecords(t, dump(t, current, s.dir), firstRecords)
	changed := opensWhole(t, current, s.dir, s.metadata, byRestart)
	opensWhole(t, current, s.dir, changed, byRestart)
}

// TestTransactionOfAReleaseOpensWhole covers a topic that is too large for one batch.
func TestTransactionOfAReleaseOpensWhole(t *testing.T) {
	long(t)
	for _, commit := range harness.ReleasesToRun(firstReleased) {
		y := programOf(t, commit).serve(t, newDir(t))
		harness.RegisterForLarge(t, y)
		must(t, harness.CreateLarge(t.Context(), y.Addr, "large"))
		want := y.MustMetadata(t).Topics
		y.Kill()
		if !strings.Contains(y.Process().Output().String(), "metadata transaction") || len(want) != 1 {
			t.Fatalf("commit %s has written no transaction:\n%s", commit, y.Process().Output())
		}
		if got := todaysProgram(t).serve(t, y.Dir).MustMetadata(t).Topics; !reflect.DeepEqual(got, want) {
			t.Errorf("the topic that commit %s has written has changed", commit)
		}
	}
}

// TestReleaseOpensTodaysDirectory keeps the way back open. A newer Pebble format would end it.
func TestReleaseOpensTodaysDirectory(t *testing.T) {
	long(t)
	s := store(t, todaysProgram(t), false)
	eachRelease(t, func(t *testing.T, commit string) {
		opensWhole(t, programOf(t, commit), s.copied(t).dir, s.metadata, byRestart)
	})
}

// historyStaysWhole compares the events that both programs read from the files of the released one.
// The log has lost its start, so today's program cannot derive them again.
func historyStaysWhole(t *testing.T, old, current program, dir string) {
	read := func(p program) names {
		y, all := p.serve(t, dir, withSecurity...), names{}
		for _, filter := range []string{"", "&topic=kept-1", "&type=acl", "&broker=211", "&principal=User:kept-1"} {
			var page struct{ Events []json.RawMessage }
			_, body := call(t, y, "GET", "/v1/events?limit=1000"+filter, "")
			must(t, json.Unmarshal([]byte(body), &page))
			if len(page.Events) == 0 {
				t.Errorf("%s finds no events with %q: %s", p, filter, body)
			}
			for _, text := range page.Events {
				var event struct{ ID string }
				must(t, json.Unmarshal(text, &event))
				for value := range values(t, string(text), regexp.MustCompile(`^\.text$`)) {
					all["event "+event.ID+filter+": "+value] = true
				}
			}
		}
		y.Stop(t)
		return all
	}
	want := read(old)
	want.keptIn(t, read(current), "today's history lacks")
	want.keptIn(t, read(current), "after a restart, today's history lacks")
}

func TestDataOfTheReleaseOpensWhole(t *testing.T) { eachRelease(t, dataOpensWhole) }

func dataOpensWhole(t *testing.T, commit string) {
	old, current := programOf(t, commit), todaysProgram(t)
	original := store(t, old, false)

	t.Run("directory", func(t *testing.T) {
		s := original.copied(t)
		want := dump(t, old, s.dir)
		hasRecords(t, want, firstRecords+` AccessControlEntry RemoveAccessControlEntry UserScramCredential
			RemoveUserScramCredential ClientQuota DelegationToken RemoveDelegationToken ClearElr`)
		got := dump(t, current, s.dir)
		if got != want { // it may have more fields
			none := regexp.MustCompile(`^$`)
			values(t, want, none).keptIn(t, values(t, got, none), "today's dump lacks")
		}
		changed := opensWhole(t, current, s.dir, s.metadata, byRestart)
		opensWhole(t, old, s.dir, changed, byRestart)
	})

	if commit != released {
		t.Run("history", func(t *testing.T) { historyStaysWhole(t, old, current, original.copied(t).dir) })
	}

	t.Run("backup", func(t *testing.T) {
		y := old.serve(t, original.copied(t).dir, withSecurity...)
		file, restored := filepath.Join(t.TempDir(), "backup"), newDir(t)
		old.run(t, "backup", file, "--server", y.Addr)
		y.Stop(t)
		current.run(t, "restore", file, "-d", restored, "--yes")
		opensWhole(t, current, restored, original.metadata, byLoss)
	})

	m := migration{old, current, original}
	t.Run("seal of migrate out", m.sealOfMigrateOut)
	t.Run("seal of migrate in", m.sealOfMigrateIn)
	t.Run("seal of migrate seal", m.sealOfMigrateSeal)
	t.Run("directory and note of migrate in", m.resultOfMigrateIn)
	t.Run("copy and note of migrate in --from", m.copyOfMigrateIn)
}
