package bounded

import (
	"bytes"
	"errors"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fill gives each field a value, and each list a number of entries. With tags, each struct gets an unknown tag.
func fill(value reflect.Value, entries int, tags bool) {
	switch value.Kind() {
	case reflect.Struct:
		if unknown, isTags := value.Addr().Interface().(*kmsg.Tags); isTags {
			if tags {
				unknown.Set(100, []byte("tag"))
			}
			return
		}
		for _, field := range value.Fields() {
			fill(field, entries, tags)
		}
	case reflect.Pointer:
		change(value)
		fill(value.Elem(), entries, tags)
	case reflect.Slice:
		for i := range entries {
			change(value)
			fill(value.Index(i), entries, tags)
		}
	default:
		change(value)
	}
}

// longestList returns the length of the longest list that counts, in a decoded request.
func longestList(value reflect.Value) (longest int) {
	switch value.Kind() {
	case reflect.Pointer:
		return longestList(value.Elem())
	case reflect.Struct:
		for declared, field := range value.Fields() {
			if !slices.Contains(replicaLists, declared.Name) {
				longest = max(longest, longestList(field))
			}
		}
	case reflect.Slice:
		if value.Type().Elem().Kind() == reflect.Uint8 {
			return 0
		}
		longest = value.Len()
		for _, entry := range value.Seq2() {
			longest = max(longest, longestList(entry))
		}
	}
	return longest
}

func emptyLike(req kmsg.Request) kmsg.Request {
	empty := kmsg.RequestForKey(req.Key())
	empty.SetVersion(req.GetVersion())
	return empty
}

func TestLayoutsMatchWhatKmsgEncodes(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		newest := kmsg.RequestForKey(key)
		if newest == nil {
			continue
		}
		for version := range newest.MaxVersion() + 1 {
			layout := layoutOf(key, version)
			for _, filled := range []bool{false, true} {
				req := kmsg.RequestForKey(key)
				if filled {
					fill(reflect.ValueOf(req).Elem(), 2, true)
				}
				req.SetVersion(version)
				body := req.AppendTo(nil)

				_, complete := layout.count(body)
				_, completeIfCut := layout.count(body[:max(len(body)-1, 0)])
				if !complete || completeIfCut && len(body) > 0 {
					t.Errorf("%s v%d: the layout does not end where %x does", kmsg.NameForKey(key), version, body)
					continue
				}

				first := emptyLike(req)
				if err := first.ReadFrom(layout.firstEntries(body)); err != nil || longestList(reflect.ValueOf(first)) > 1 {
					t.Errorf("%s v%d: the first entries are %+v, %v", kmsg.NameForKey(key), version, first, err)
				}
			}
		}
	}
}

func TestWhatCountsAsAnEntry(t *testing.T) {
	for name, test := range map[string]struct {
		req  kmsg.Request
		tags bool
		want int
	}{
		"topics and partitions":       {&kmsg.ElectLeadersRequest{Version: 2}, false, 3 + 9},
		"names":                       {&kmsg.DeleteTopicsRequest{Version: 1}, false, 3},
		"no replicas":                 {&kmsg.AlterPartitionAssignmentsRequest{Version: 1}, false, 3 + 9},
		"no ISR":                      {&kmsg.AlterPartitionRequest{Version: 2}, false, 3 + 9},
		"no bytes":                    {&kmsg.EnvelopeRequest{}, false, 0},
		"tags of request and entries": {&kmsg.ElectLeadersRequest{Version: 2}, true, 3 + 9 + (1+3)*entriesPerTag},
	} {
		version := test.req.GetVersion()
		fill(reflect.ValueOf(test.req).Elem(), 3, test.tags)
		test.req.SetVersion(version)

		got, _ := layoutOf(test.req.Key(), version).count(test.req.AppendTo(nil))
		if got != test.want {
			t.Errorf("%s: %d entries, want %d", name, got, test.want)
		}
	}
}

// election returns a request with one topic and as many partitions as make up a number of entries.
func election(entries int) *kmsg.ElectLeadersRequest {
	topic := kmsg.ElectLeadersRequestTopic{Topic: "orders", Partitions: make([]int32, entries-1)}
	topic.Partitions[0] = 7
	return &kmsg.ElectLeadersRequest{Version: 2, Topics: []kmsg.ElectLeadersRequestTopic{topic}, TimeoutMillis: 5}
}

func TestRequestAtTheLimitIsDecodedWhole(t *testing.T) {
	got := &kmsg.ElectLeadersRequest{Version: 2}
	if err := Decode(got, election(MaxEntries).AppendTo(nil)); err != nil || len(got.Topics[0].Partitions) != MaxEntries-1 {
		t.Errorf("want all partitions, got the error %v", err)
	}
}

func TestRequestBeyondTheLimitKeepsItsFirstEntries(t *testing.T) {
	got := &kmsg.ElectLeadersRequest{Version: 2}
	err := Decode(got, election(MaxEntries+1).AppendTo(nil))
	if !errors.Is(err, ErrTooManyEntries) || !reflect.DeepEqual(got, election(2)) {
		t.Errorf("want the first partition and ErrTooManyEntries, got %d topics and %v", len(got.Topics), err)
	}
}

// kmsg would allocate a map for each tag before it notices that a body is cut off.
func TestTaggedEntriesBeyondTheLimitTakeNoMemory(t *testing.T) {
	const topics = MaxEntries/(1+entriesPerTag) + 1
	emptyNameAndOneTag := []byte{1, 1, 100, 0}
	body := kbin.AppendCompactArrayLen(nil, topics)
	body = append(body, bytes.Repeat(emptyNameAndOneTag, topics)...)
	ending := []byte{0, 0, 0, 0} // three flags, and the tags of the request

	for want, body := range map[error][]byte{errTooShort: body, ErrTooManyEntries: slices.Concat(body, ending)} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := Decode(&kmsg.MetadataRequest{Version: 9}, body)
		runtime.ReadMemStats(&after)

		if allocated := after.TotalAlloc - before.TotalAlloc; err != want || allocated > uint64(len(body)) {
			t.Errorf("got %v after %d allocated bytes, want %v", err, allocated, want)
		}
	}
}
