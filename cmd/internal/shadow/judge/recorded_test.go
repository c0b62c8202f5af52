package judge

// The logs in testdata are those of Apache's controller 4.4.0 under random requests. Package oracle records more:
//
//	YAKT_TIER=soak go test ./cmd/internal/shadow/oracle -run PlansAgree -requests 50000 -logs DIR
//	go test ./cmd/internal/shadow/judge -v -run RecordedLogs -logs DIR

import (
	"compress/gzip"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

var logsFlag = flag.String("logs", "testdata", "folder with logs that package oracle has recorded")

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readLog returns the batches in a file. It joins up to perBatch of them, as concurrent requests would.
func readLog(t *testing.T, name string, perBatch int) (batches []records.Batch) {
	file, err := os.Open(name)
	must(t, err)
	defer file.Close()
	var content io.Reader = file
	if strings.HasSuffix(name, ".gz") {
		content, err = gzip.NewReader(file)
		must(t, err)
	}

	var joined *records.BatchBuilder
	reader := records.NewBatchReader(content)
	for n := 0; ; n++ {
		b, err := reader.Next()
		if joined != nil && (err != nil || b.Control() || n%perBatch == 0) {
			batches = append(batches, joined.Batch())
			joined = nil
		}
		if err == io.EOF {
			return batches
		}
		must(t, err)
		if b.Control() {
			batches = append(batches, b)
			continue
		}

		if joined == nil {
			joined = records.NewBatchBuilder(b.BaseOffset(), b.LeaderEpoch(), b.Timestamp())
		}
		for raw, err := range b.Records() {
			must(t, err)
			r, version, err := records.ReadRecord(raw.Value)
			must(t, err)
			must(t, joined.Add(r, version))
		}
	}
}

func TestRecordedLogsHaveNoUnknownDifference(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(*logsFlag, "*.log*"))
	must(t, err)
	settings := Settings{Known: true, Properties: map[string]string{"min.insync.replicas": "2"}}

	for _, perBatch := range []int{1, 100} {
		var total Counts
		effects := map[IncidentKind]int{}
		for _, file := range files {
			cutter := NewCutter(new(image.Image), func(s *Stretch) {
				for _, d := range s.Decisions(settings) {
					total = total.with(d.Result)
					for _, e := range d.effects {
						effects[e.kind]++
					}
					if d.Result == Differs {
						t.Errorf("%s: %s differs at offset %d: %.900s", file, d.Kind, d.Offset, d.Differences[0])
					}
				}
			})
			for _, b := range readLog(t, file, perBatch) {
				must(t, cutter.Add(b))
			}
		}

		t.Logf("%d requests in a batch: %+v, effects %v", perBatch, total, effects)
		if total.NotJudged*100 >= total.Sum() || total.Same*100 < total.Sum()*85 {
			t.Error("want under 1% not judged, and at least 85% the same")
		}
	}
}

// wrongResults has defects of the plans, by a kind of decision that must then differ.
var wrongResults = map[Kind]harness.Defect{
	Fencing: {
		Name: "last-member-leaves-the-isr", File: "controller/plan/partition_change.go",
		Old: "len(c.isr) == 0 && !c.elrEnabled", New: "false",
	},
	Registration: {
		Name: "crashed-broker-stays-eligible", File: "controller/plan/broker_registration.go",
		Old: "transition = brokerLost(broker)", New: "",
	},
	Unfencing: {
		Name: "returning-broker-is-not-elected", File: "controller/plan/broker_heartbeats.go",
		Old: "brokerReturning(b.ID)", New: "noTransition",
	},
	Election: {
		Name: "preferred-leader-is-not-elected", File: "controller/plan/election_request.go",
		Old: "c.election = electPreferred", New: "c.election = electOnline",
	},
	ISRChange: {
		Name: "leader-never-recovers", File: "controller/plan/partition_isr.go",
		Old: "c.recovery = proposal.LeaderRecoveryState", New: "",
	},
	Reassignment: {
		Name: "added-replica-is-not-awaited", File: "controller/plan/partition_reassignments.go",
		Old: "c.adding = slices.Sorted(slices.Values(adding))", New: "_ = adding",
	},
	ProducerIDs: {
		Name: "blocks-of-ids-overlap", File: "controller/plan/cluster_producerids.go",
		Old: "NextProducerID: first + producerIDBlock", New: "NextProducerID: first + 1",
	},
}

func TestWrongResultsFitTheSources(t *testing.T) {
	for _, defect := range wrongResults {
		_, err := defect.Overlay(t.TempDir())
		must(t, err)
	}
}

func TestWrongResultsAreReported(t *testing.T) {
	tier.Soak(t, "oracles")
	for kind, defect := range wrongResults {
		overlay, err := defect.Overlay(t.TempDir())
		must(t, err)

		out, _ := exec.Command("go", "test", "-vet=off", "-overlay", overlay, "-run", "^TestRecordedLogs", ".").CombinedOutput()
		found := strings.Count(string(out), ": "+string(kind)+" differs")
		if found == 0 {
			t.Errorf("%s: no %s differs:\n%.2000s", defect.Name, kind, out)
		}
		t.Logf("%s: reported %d times", defect.Name, found)
	}
}
