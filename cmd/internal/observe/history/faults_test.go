package history_test

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"yakt/cmd/internal/observe/history"
	"yakt/controller/events"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDamageBecomesAGap(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func([]byte) []byte{
		"flipped bit": func(b []byte) []byte { b[len(b)/2] ^= 1; return b },
		"cut off":     func(b []byte) []byte { return b[:len(b)/2] },
		"empty":       func([]byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			n := single(t, "yakt.history.retention.bytes=200000", 1)
			n.create(numbered("topic-", 0, 3000)...)
			n.compact()
			whole := n.all(events.Query{})
			n.stop()
			file := files(t, n)[1]
			data, err := os.ReadFile(file)
			check(t, err)
			check(t, os.WriteFile(file, damage(data), 0o600))
			n.start()

			got := n.all(events.Query{})
			at := slices.IndexFunc(got, isGap)
			if at < 0 {
				t.Fatal("there is no gap")
			}
			from, last := got[at].Offset, position(t, got[at].ID).Offset
			want := slices.DeleteFunc(whole, func(e events.Event) bool { return e.Offset >= from && e.Offset <= last })
			if got = slices.Delete(got, at, at+1); len(got) < len(want) || !reflect.DeepEqual(got[:len(want)], want) {
				t.Errorf("%d events beside the gap, want %d", len(got), len(want))
			}
			found, err := events.LastChanges(t.Context(), n.History(), "topic-0", []int32{0}, nil)
			if err != nil || found.Whole || len(found.Events) > 0 {
				t.Errorf("a lookup has passed the gap: %+v, %v", found, err)
			}
		})
	}
}

func TestFolderThatCannotBeWrittenStopsNothing(t *testing.T) {
	t.Parallel()
	n := single(t, "", 1)
	n.stop()
	folder := filepath.Join(n.settings.DataDir, history.Folder)
	check(t, os.RemoveAll(folder))
	check(t, os.WriteFile(folder, nil, 0o600))
	n.start()
	n.create("orders")
	n.compact()
	wantTopicEvents(t, n.all(events.Query{Topic: "orders"}), creationOf("orders"))
	check(t, os.Remove(folder))
	n.stop()
	n.start()
	wantTopicEvents(t, n.all(events.Query{Topic: "orders"}), creationOf("orders"))
}

func TestSizeIsBoundedAndALateConsumerLearnsIt(t *testing.T) {
	t.Parallel()
	n := single(t, "yakt.history.retention.bytes=65536", 1)
	first := n.all(events.Query{})[0]
	n.create(numbered("topic-", 0, 2500)...)
	page, _, _ := n.page("after=" + first.ID)
	if page.Whole || !isGap(page.Events[0]) || page.Events[1].Type != events.TopicCreated {
		t.Errorf("the page begins with %+v", page.Events[:2])
	}
	n.stop()
	size := int64(0)
	for _, file := range files(t, n) {
		info, err := os.Stat(file)
		check(t, err)
		size += info.Size()
	}
	if size > 65536 || size < 65536/2 {
		t.Errorf("the history has %d bytes", size)
	}
}

func TestHistoryOfAnEarlierLogIsDiscarded(t *testing.T) {
	t.Parallel()
	old := single(t, "", 1)
	old.create("orders")
	s := settingsWith(t, "")
	s.ClusterID = old.Log().ClusterID()
	old.stop()
	folder := filepath.Join(s.DataDir, history.Folder)
	check(t, os.Rename(filepath.Join(old.settings.DataDir, history.Folder), folder))
	check(t, os.WriteFile(filepath.Join(folder, "notes.txt"), nil, 0o600))
	wantTexts(t, start(t, s).all(events.Query{Topic: "orders"}))
	_, err := os.Stat(filepath.Join(folder, "notes.txt"))
	check(t, err)
}
