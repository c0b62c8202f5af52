package frame

import (
	"go/build"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// taggedSince maps the tagged fields of kmsg's responses to their first version in Kafka's schemas.
// 0 stands for the first flexible version, and for responses that the controller never sends. If
// kmsg has a new field, add it here. If its first version is later, add it to clearNewerTags too.
var taggedSince = map[string]int16{
	"FetchResponse.Brokers":               16,
	"FetchSnapshotResponse.NodeEndpoints": 1,

	"ApiVersionsResponse.FinalizedFeatures":             0,
	"ApiVersionsResponse.FinalizedFeaturesEpoch":        0,
	"ApiVersionsResponse.SupportedFeatures":             0,
	"ApiVersionsResponse.ZkMigrationReady":              0,
	"BeginQuorumEpochResponse.NodeEndpoints":            0, // never sent
	"CreateTopicsResponseTopic.ConfigErrorCode":         0,
	"EndQuorumEpochResponse.NodeEndpoints":              0, // never sent
	"FetchResponseTopicPartition.CurrentLeader":         0,
	"FetchResponseTopicPartition.DivergingEpoch":        0,
	"FetchResponseTopicPartition.SnapshotID":            0,
	"FetchSnapshotResponseTopicPartition.CurrentLeader": 0,
	"ProduceResponse.Brokers":                           0, // never sent
	"ProduceResponseTopicPartition.CurrentLeader":       0, // never sent
	"UpdateRaftVoterResponse.CurrentLeader":             0,
	"VoteResponse.NodeEndpoints":                        0, // never sent
}

// kmsg marks each tagged field with a comment in its source.
func TestTaggedFieldsOfKmsgAreKnown(t *testing.T) {
	code := reflect.ValueOf(kmsg.ResponseForKey).Pointer()
	file, _ := runtime.FuncForPC(code).FileLine(code)
	if !filepath.IsAbs(file) { // a build with -trimpath
		file = filepath.Join(build.Default.GOPATH, "pkg", "mod", file)
	}
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	structure := regexp.MustCompile(`^type (\w+) struct`)
	tagged := regexp.MustCompile(`^\t(\w+) .*// tag \d+$`)
	seen := map[string]bool{}
	name := ""
	for line := range strings.Lines(string(source)) {
		line = strings.TrimSuffix(line, "\n")
		if m := structure.FindStringSubmatch(line); m != nil {
			name = m[1]
		}
		m := tagged.FindStringSubmatch(line)
		if m == nil || !strings.Contains(name, "Response") {
			continue
		}
		field := name + "." + m[1]
		seen[field] = true
		if _, ok := taggedSince[field]; !ok {
			t.Errorf("%s is new in kmsg", field)
		}
	}
	for field := range taggedSince {
		if !seen[field] {
			t.Errorf("kmsg no longer has %s", field)
		}
	}
}

func TestResponsesHaveNoNewerTags(t *testing.T) {
	for version := range int16(19) {
		r := &kmsg.FetchResponse{Brokers: make([]kmsg.FetchResponseBroker, 1)}
		clearNewerTags(r, version)
		if has := r.Brokers != nil; has != (version >= taggedSince["FetchResponse.Brokers"]) {
			t.Errorf("Fetch version %d has brokers: %v", version, has)
		}
	}
	for version := range int16(2) {
		r := &kmsg.FetchSnapshotResponse{NodeEndpoints: make([]kmsg.FetchSnapshotResponseNodeEndpoint, 1)}
		clearNewerTags(r, version)
		if has := r.NodeEndpoints != nil; has != (version >= taggedSince["FetchSnapshotResponse.NodeEndpoints"]) {
			t.Errorf("FetchSnapshot version %d has endpoints: %v", version, has)
		}
	}
}
