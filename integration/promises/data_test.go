package promises

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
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

// store lets a program write a directory with the same kinds of records in its snapshots and in the log after them, and returns
// the metadata that it has served last. The node is killed, so its last writes are only in the write-ahead log.
func store(t *testing.T, p program, dir string, firstRelease bool) (metadata string) {
	t.Helper()
	round := func(n int, properties ...string) *harness.Yakt {
		if !firstRelease {
			properties = append(properties, withSecurity...)
		}
		y := p.serveHidden(t, dir, properties...)
		changeTopics(t, y, n)
		if !firstRelease {
			changeSecurity(t, y, n)
		}
		return y
	}
	y := round(1, "metadata.log.max.record.bytes.between.snapshots=200")
	filler := 0
	harness.Eventually(t, waitTimeout, "a log whose start is only in snapshots", func() error {
		if y.LogStart(t) > 0 {
			return nil
		}
		filler++
		call(t, y, "POST", "/create_topic", fmt.Sprintf(`{"name":"filler-%d"}`, filler))
		return fmt.Errorf("the log starts at 0 after %d more topics", filler)
	})
	y.Stop(t)
	y = round(2)
	_, metadata = call(t, y, "GET", "/get_metadata", "")
	y.Kill()
	return metadata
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

// TestTransactionOfAReleaseOpensWhole covers a topic that is too large for one batch.
func TestTransactionOfAReleaseOpensWhole(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := programOf(t, previous).serve(t, newDir(t))
	harness.RegisterForLarge(t, y)
	must(t, harness.CreateLarge(t.Context(), y.Addr, "large"))
	want := y.MustMetadata(t).Topics
	y.Kill()
	if !strings.Contains(y.Process().Output().String(), "metadata transaction") || len(want) != 1 {
		t.Fatalf("commit %s has written no transaction:\n%s", previous, y.Process().Output())
	}
	if got := todaysProgram(t).serve(t, y.Dir).MustMetadata(t).Topics; !reflect.DeepEqual(got, want) {
		t.Errorf("the topic that commit %s has written has changed", previous)
	}
}

// TestReleaseOpensTodaysDirectory keeps the way back open. A newer Pebble format would end it.
func TestReleaseOpensTodaysDirectory(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	dir := newDir(t)
	metadata := store(t, todaysProgram(t), dir, false)
	opensWhole(t, programOf(t, previous), dir, metadata, byRestart)
}

// readHistory returns the events that a program finds in a directory.
func readHistory(t *testing.T, p program, dir string) names {
	y, all := p.serveHidden(t, dir, append([]string{keepEvents}, withSecurity...)...), names{}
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

// keepEvents is the property with which a node keeps the events of an old archive.
const keepEvents = "yakt.history.retention.ms=" + centuryMs

func TestDataOfTheReleaseOpensWhole(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	dataDirectory.checkLive(t)
}

// dataDirectory has a node's directory with its history, a backup of it, and each stage of its migration by hand.
var dataDirectory = format{name: "data", since: firstReleased, write: writeData, check: checkData}

func writeData(t *testing.T, s sample) {
	s.save(t, "metadata", store(t, s.release, s.node(), s.commit == firstReleased))
	if s.commit == firstReleased {
		return
	}
	s.save(t, "dump", dump(t, s.release, s.node()))
	if isSince(s.commit, withHistory) {
		s.saveNames(t, "history", readHistory(t, s.release, copyDir(t, s.node(), s.path("history"))))
	}

	y := s.release.serve(t, copyDir(t, s.node(), newDir(t)), withSecurity...)
	s.release.run(t, "backup", s.path("backup"), "--server", y.Addr)
	y.Stop(t)
	writeMigrations(t, s)
}

func checkData(t *testing.T, s sample) {
	current, metadata := todaysProgram(t), s.load(t, "metadata")
	if s.commit == firstReleased { // It has no other formats, and no way leads back to it.
		hasRecords(t, dump(t, current, s.node()), firstRecords)
		changed := opensWhole(t, current, s.node(), metadata, byRestart)
		opensWhole(t, current, s.node(), changed, byRestart)
		return
	}

	t.Run("directory", func(t *testing.T) {
		dir, want := copyDir(t, s.node(), newDir(t)), s.load(t, "dump")
		hasRecords(t, want, firstRecords+` AccessControlEntry RemoveAccessControlEntry UserScramCredential
			RemoveUserScramCredential ClientQuota DelegationToken RemoveDelegationToken ClearElr`)
		if got := dump(t, current, dir); got != want { // it may have more fields
			none := regexp.MustCompile(`^$`)
			values(t, want, none).keptIn(t, values(t, got, none), "today's dump lacks")
		}
		changed := opensWhole(t, current, dir, metadata, byRestart)
		if s.isLive() {
			opensWhole(t, s.release, dir, changed, byRestart)
		}
	})

	if isSince(s.commit, withHistory) {
		// The log has lost its start, so today's program cannot derive the events again.
		t.Run("history", func(t *testing.T) {
			dir, want := s.path("history"), s.loadNames(t, "history")
			want.keptIn(t, readHistory(t, current, dir), "today's history lacks")
			want.keptIn(t, readHistory(t, current, dir), "after a restart, today's history lacks")
		})
	}

	t.Run("backup", func(t *testing.T) {
		restored := newDir(t)
		current.run(t, "restore", s.path("backup"), "-d", restored, "--yes")
		opensWhole(t, current, restored, metadata, byLoss)
	})

	m := migration{sample: s, current: current, metadata: metadata}
	t.Run("seal of migrate out", m.sealOfMigrateOut)
	t.Run("seal of migrate in", m.sealOfMigrateIn)
	t.Run("seal of migrate seal", m.sealOfMigrateSeal)
	t.Run("directory and note of migrate in", m.resultOfMigrateIn)
	t.Run("copy and note of migrate in --from", m.copyOfMigrateIn)
}
