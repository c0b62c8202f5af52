package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/health"
	"yakt/records"
)

var diskA, diskB, diskC = records.UUID{'a'}, records.UUID{'b'}, records.UUID{'c'}

// newJBODController has broker 1, which registers some directories and has cordoned a. The metadata has the partitions of the
// topic t in a, b, b and c. The broker has reported some directories, and the first partition.
func newJBODController(registered []records.UUID, reported ...report.LogDir) *askingController {
	recs := []records.Record{
		&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}, LogDirs: registered, CordonedLogDirs: []records.UUID{diskA}},
		&records.RegisterBroker{BrokerID: 2}, // a dummy
		&records.Topic{Name: "t", TopicID: topicID("t")},
	}
	for id, dir := range []records.UUID{diskA, diskB, diskB, diskC} {
		recs = append(recs, &records.Partition{
			TopicID: topicID("t"), PartitionID: int32(id), Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}, Directories: []records.UUID{dir, {}},
		})
	}
	sizes := &report.Sizes{
		CollectedAt: time.Now(),
		LogDirs:     map[int32][]report.LogDir{1: reported},
		Paths:       map[records.UUID]string{diskA: "/a"},
		Replica: func(at image.PartitionKey, broker int32) (report.Replica, bool) {
			return report.Replica{Path: "/a", Bytes: 7}, at.ID == 0 && broker == 1 && len(reported) > 0
		},
	}
	return &askingController{fakeController: fakeController{image: with(emptyImage(), recs...)}, sizes: sizes}
}

func orUnknown[T any](value *T) any {
	if value == nil {
		return "?"
	}
	return *value
}

func TestDisksCombineTheBrokersAnswerWithTheMetadata(t *testing.T) {
	onlineA := report.LogDir{Path: "/a", ID: diskA, TotalBytes: 100, FreeBytes: 40, Percent: 60, NumReplicas: 1}
	for name, test := range map[string]struct {
		registered []records.UUID
		reported   []report.LogDir
		// disks has the path, state, cordon, percentage and replicas of each, and replicas the path and state of the broker's.
		disks, replicas string
		isMarked        bool
	}{
		"all work": {
			registered: []records.UUID{diskA, diskB, diskC},
			reported:   []report.LogDir{onlineA, {Path: "/b", NumReplicas: 2}},
			disks:      "/a online true 60 1, /b online false ? 2",
			replicas:   "/a online, ? unknown, ? unknown, ? unknown",
		},
		"one has failed": {
			registered: []records.UUID{diskA, diskC},
			reported:   []report.LogDir{onlineA, {Path: "/b", Failed: true}},
			disks:      "/a online true 60 1, /b failed false ? 2",
			replicas:   "/a online, /b failed, /b failed, ? unknown",
			isMarked:   true,
		},
		"two have failed, and the id of one is known": {
			registered: []records.UUID{diskA},
			reported:   []report.LogDir{onlineA, {Path: "/b", Failed: true}, {Path: "/c", ID: diskC, Failed: true}},
			disks:      "/a online true 60 1, /b failed false ? ?, /c failed false ? 1",
			replicas:   "/a online, ? failed, ? failed, ? failed",
			isMarked:   true,
		},
		"the broker does not answer": {
			registered: []records.UUID{diskA, diskC},
			disks:      "? failed false ? 2, ? unknown false ? 1, /a unknown true ? 1",
			replicas:   "/a unknown, ? failed, ? failed, ? unknown",
			isMarked:   true,
		},
	} {
		s := newServer(Config{Controller: newJBODController(test.registered, test.reported...)})
		var disks, replicas []string
		for _, d := range read[api.DiskList](t, s, "/v1/disks").Disks {
			disks = append(disks, fmt.Sprintf("%v %v %v %v %v", orUnknown(d.Path), d.State, d.Cordoned, orUnknown(d.Percent), orUnknown(d.NumReplicas)))
		}
		for _, p := range read[api.TopicDetail](t, s, "/v1/topics/t?include=disks").Partitions {
			replicas = append(replicas, fmt.Sprintf("%v %v", orUnknown(p.Disks[0].Path), p.Disks[0].State))
		}
		if !slices.Equal(disks, strings.Split(test.disks, ", ")) || !slices.Equal(replicas, strings.Split(test.replicas, ", ")) {
			t.Errorf("%s: the disks are %q, and the replicas %q", name, disks, replicas)
		}

		isMarked := read[api.BrokerPage](t, s, "/v1/brokers").Brokers[0].DiskFailed
		hasReason := read[api.DiskList](t, s, "/v1/disks?broker=1").WhySizesUnknown != ""
		if isMarked != test.isMarked || hasReason != (test.reported == nil) {
			t.Errorf("%s: diskFailed is %t, and there is a reason for unknown sizes: %t", name, isMarked, hasReason)
		}
	}
}

// The partitions keep naming the old directory until they have a leader, which can take long after a restore.
func TestReplacedDiskIsNotReportedAsFailed(t *testing.T) {
	c := newJBODController([]records.UUID{diskA, diskC}, report.LogDir{Path: "/a", ID: diskA}, report.LogDir{Path: "/c", ID: diskC})
	b, _ := c.image.Broker(1)
	deferredKey := fmt.Sprintf("yakt.balance.policy.deferred.1.%d.%v.%v.0", b.Epoch, diskB, diskC)
	c.image = with(c.image, &records.Config{
		ResourceType: image.ConfigBroker, ResourceName: image.OwnResource, Name: deferredKey, Value: new(topicID("t").String() + ":1,2"),
	})

	s := newServer(Config{Controller: c})
	if read[api.BrokerPage](t, s, "/v1/brokers").Brokers[0].DiskFailed {
		t.Error("the broker is marked with a failed disk")
	}
	for _, p := range read[api.TopicDetail](t, s, "/v1/topics/t?include=disks").Partitions {
		if p.Disks[0].State == api.DiskFailed {
			t.Errorf("a replica is on a failed disk: %+v", p.Disks[0])
		}
	}
}

func TestDisksOfOneBroker(t *testing.T) {
	s := newServer(Config{Controller: newJBODController([]records.UUID{diskA})})
	wantInBody(t, s, "/v1/disks?broker=2", `"disks":[]`, "Dummy brokers")
	checkProblem(t, get(s, "/v1/disks?broker=3"), http.StatusNotFound)
	checkProblem(t, get(s, "/v1/disks?broker=x"), http.StatusBadRequest)
}

func TestFailedDiskWithoutReplicasMarksItsBroker(t *testing.T) {
	for _, active := range []health.Node{
		{Brokers: map[int32]report.BrokerStatus{1: {FailedDirs: 1}}},
		{Watch: &report.Watch{FailedDirs: map[int32][]string{1: {"/d"}}}},
	} {
		facts := func(context.Context) (health.Facts, error) {
			return health.Facts{Source: health.Source{LeaderID: 9}, Members: []health.Member{{Controller: health.Controller{ID: 9}, Node: &active}}}, nil
		}
		s := newServer(Config{Controller: newJBODController([]records.UUID{diskA, diskB, diskC}), Facts: facts})
		brokers := read[api.BrokerPage](t, s, "/v1/brokers").Brokers
		if !brokers[0].DiskFailed || brokers[1].DiskFailed || !read[api.BrokerDetail](t, s, "/v1/brokers/1").DiskFailed {
			t.Errorf("the brokers are %+v", brokers)
		}
	}
}

func TestCollectedCordonCountsOnlyWhereTheMetadataDoesNotKnow(t *testing.T) {
	for name, test := range map[string]struct {
		inMetadata []records.UUID
		id         records.UUID
		want       bool
	}{
		"it was removed since":          {[]records.UUID{}, diskA, false},
		"the metadata has no cordons":   {nil, diskA, true},
		"the directory's id is unknown": {[]records.UUID{}, records.ZeroUUID, true},
	} {
		disk := toLogDirectory(&image.Broker{CordonedLogDirs: test.inMetadata}, report.LogDir{ID: test.id, Cordoned: true})
		if disk.Cordoned != test.want {
			t.Errorf("%s: cordoned is %v", name, disk.Cordoned)
		}
	}
}
