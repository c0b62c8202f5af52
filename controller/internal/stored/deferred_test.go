package stored

import (
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

var (
	broker     = &image.Broker{ID: 2, Epoch: 17}
	assignment = Assignment{From: records.UUID{1}, To: records.UUID{2}}
)

// replayed returns the image after some records, each of which it first writes and reads back.
func replayed(t *testing.T, img *image.Image, recs ...records.Record) *image.Image {
	t.Helper()
	edit := img.Edit()
	for i, r := range recs {
		encoded, err := records.AppendRecord(nil, r, records.VersionOf(r, records.LatestMetadataVersion))
		if err != nil {
			t.Fatal(err)
		}
		decoded, _, err := records.ReadRecordStrict(encoded)
		if err != nil {
			t.Fatal(err)
		}
		edit.Replay(decoded, img.EndOffset()+int64(i))
	}
	return edit.Image()
}

func TestStoredFormat(t *testing.T) {
	const (
		key   = "yakt.balance.policy.deferred.2.17.AQAAAAAAAAAAAAAAAAAAAA.AgAAAAAAAAAAAAAAAAAAAA.0"
		value = "BwAAAAAAAAAAAAAAAAAAAA:3,10 CAAAAAAAAAAAAAAAAAAAAA:0"
	)
	s := AssignmentsOf(new(image.Image), broker)
	s.Put(image.PartitionKey{Topic: records.UUID{8}}, assignment)
	s.Put(image.PartitionKey{Topic: records.UUID{7}, ID: 10}, assignment)
	s.Put(image.PartitionKey{Topic: records.UUID{7}, ID: 3}, assignment)

	want := &records.Config{ResourceType: image.ConfigBroker, ResourceName: "2147483647", Name: key, Value: new(value)}
	if recs := s.Records(); !reflect.DeepEqual(recs, []records.Record{want}) {
		t.Fatalf("the records are %+v, expected %s=%s", recs, key, value)
	}
}

func TestUnknownKeysStay(t *testing.T) {
	id := pageID{broker: 2, epoch: 17, Assignment: assignment}
	for _, key := range []string{DeferredPages.Prefix, DeferredPages.Prefix + "2.17.a.b.0", id.key() + ".more"} {
		r := &records.Config{
			ResourceType: image.ConfigBroker, ResourceName: Resource, Name: key, Value: new("AAAAAAAAAAAAAAAAAAAAAA:0"),
		}
		img := replayed(t, new(image.Image), r)
		_, found := AssignmentsOf(img, broker).Get(image.PartitionKey{})
		if recs, _ := PruneAssignments(img, "", 10); found || recs != nil {
			t.Errorf("%s counts as an assignment: %v, and is changed by %+v", key, found, recs)
		}
	}
}

func TestRandomChangesAreReadBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	img := new(image.Image)
	want := map[image.PartitionKey]Assignment{}
	const topics, partitions = 20, 200
	for range 20 {
		s := AssignmentsOf(img, broker)
		for range 1000 {
			at := image.PartitionKey{Topic: records.UUID{byte(random.IntN(topics))}, ID: random.Int32N(partitions)}
			if random.IntN(4) == 0 {
				s.Delete(at)
				delete(want, at)
				continue
			}
			want[at] = Assignment{From: assignment.From, To: records.UUID{2, byte(random.IntN(3))}}
			s.Put(at, want[at])
		}
		img = replayed(t, img, s.Records()...)

		s = AssignmentsOf(img, broker)
		for i := range topics * partitions {
			at := image.PartitionKey{Topic: records.UUID{byte(i % topics)}, ID: int32(i / topics)}
			if got, _ := s.Get(at); got != want[at] {
				t.Fatalf("%v has the assignment %v, expected %v", at, got, want[at])
			}
		}
	}
}

// TestManyAssignmentsTakeFewConfigs has the longest entries: each has a topic of its own, and the highest number.
func TestManyAssignmentsTakeFewConfigs(t *testing.T) {
	const requests, perRequest = 20, 2250
	img := new(image.Image)
	request := func(number int) []records.Record {
		s := AssignmentsOf(img, broker)
		for i := range perRequest {
			s.Put(image.PartitionKey{Topic: records.UUID{byte(i), byte(i >> 8), byte(number)}, ID: math.MaxInt32}, assignment)
		}
		return s.Records()
	}

	for number := range requests {
		recs := request(number)
		if len(recs) > 6 {
			t.Fatalf("request %d takes %d records, expected that it rewrites no full page", number, len(recs))
		}
		img = replayed(t, img, recs...)
	}
	if configs := img.NumConfigs(image.ConfigBroker, Resource); configs > 100 {
		t.Errorf("%d assignments take %d configs", requests*perRequest, configs)
	}
	if recs := request(0); recs != nil {
		t.Errorf("a repeated request takes %d records", len(recs))
	}
}
