package history

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/raftlog"
)

// released has the files of a node of that commit, and its answers to /v1/events. The clock of
// synctest is earlier, so they never expire.
const released = "testdata/d1c5545"

// peersOf returns one peer, which gets each connection after the beginning of its request.
func peersOf(answer func(net.Conn)) Peers {
	if answer == nil {
		return Peers{Addresses: func() []string { return nil }}
	}
	return Peers{
		Addresses: func() []string { return []string{"peer"} },
		Dial: func(context.Context, string) (net.Conn, error) {
			here, there := net.Pipe()
			go func() {
				defer there.Close()
				if greeted(there) {
					answer(there)
				}
			}()
			return here, nil
		},
	}
}

// greeted plays the accepting side of a connection between controllers (docs/design/formats.md).
func greeted(c net.Conn) bool {
	hello := make([]byte, len("YAKtraft")+4) // without ids, which suits both directions
	_, err := io.ReadFull(c, hello)
	if err == nil {
		_, err = c.Write(hello)
	}
	if err == nil {
		_, err = c.Read(make([]byte, 16)) // the kind of the request
	}
	return err == nil
}

func (l *fakeLog) answer(c net.Conn) { l.Answer(l.t.Context(), c, raftlog.Sender{}) }

// releasedFrames returns the frames with rows of each file.
func releasedFrames(t testing.TB) (all [][]frame) {
	paths, _ := filepath.Glob(released + "/history/*.events")
	for _, path := range paths {
		all = append(all, checksumOf(new(fakeLog).ClusterID()).rowFrames(must(os.ReadFile(path))))
	}
	if len(all) < 2 {
		t.Fatal("the sample is missing")
	}
	return all
}

// releasedImage returns an image at the end of the sample.
func releasedImage(t *testing.T) *image.Image {
	all := slices.Concat(releasedFrames(t)...)
	edit, end := new(image.Image).Edit(), all[len(all)-1]
	edit.Advance(end.to, end.epoch, end.maxTime)
	return edit.Image()
}

func (l *fakeLog) wantReleased() {
	l.t.Helper()
	for file, q := range map[string]events.Query{"all.jsonl": {}, "t3.jsonl": {Topic: "t3"}} {
		var want []events.Event
		for line := range bytes.Lines(must(os.ReadFile(filepath.Join(released, file)))) {
			want = append(want, events.Event{})
			if err := json.Unmarshal(line, &want[len(want)-1]); err != nil {
				l.t.Fatal(err)
			}
		}
		for range 2 { // the first query makes the summaries
			if page, err := l.Read(l.t.Context(), q); err != nil || !page.Whole || !reflect.DeepEqual(page.Events, want) {
				l.t.Errorf("%s: got %+v, %v", file, page, err)
			}
		}
	}
}

func TestFilesOfTheReleaseOpenWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(released)); err != nil {
			t.Fatal(err)
		}
		l := open(t, dir, releasedImage(t))
		l.wantReleased()
		l.create("new") // in the last of those files
		l.want(events.Query{Limit: 2}, "t8", "new")
		l.Close()
		open(t, dir, l.image.Load()).want(events.Query{Limit: 2}, "t8", "new")
	})
}

func TestGapIsFilledFromTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, sum := releasedFrames(t), checksumOf(new(fakeLog).ClusterID())
		openWith(t, t.TempDir(), releasedImage(t), 1<<30, func(c net.Conn) {
			var request [3]int64
			var data []byte
			_ = binary.Read(c, binary.BigEndian, &request)
			for _, frames := range files {
				if frames[len(frames)-1].to == request[1] {
					for _, f := range frames {
						data = sum.appendFrame(data, f)
					}
				}
			}
			_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...))
		}).wantReleased()
	})
}

func TestAnswerHasTheFramesAsTheyAreStored(t *testing.T) {
	sum := checksumOf("cluster")
	inFull := releasedFrames(t)[0]
	var frames []frame
	for _, f := range inFull {
		rows := f.validRows()
		for i := range rows {
			rows[i].ForwardedBy = "User:broker" // A fullFrame lacks this field.
		}
		again, _ := encode(f.span, rows)
		frames = append(frames, again)
	}
	stored := sum.appendFrames(nil, frames)

	answer := encodeAnswer(sum, frames)
	if seg := segmentOf(sum, sum.rowFrames(answer)); seg == nil || !bytes.Equal(seg.data, stored) {
		t.Errorf("got %+v, want the data %v", seg, stored)
	}
}
