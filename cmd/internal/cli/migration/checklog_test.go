package migration

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/datadir"
	"yakt/raftlog/migrate"
	"yakt/records"
)

const recorded = "../../../../integration/apache/testdata/controllers/"

// apacheLog is a directory of one of Apache's controllers, to which a test appends.
type apacheLog struct {
	t     *testing.T
	in    *In
	end   int64
	epoch int32
	tail  []byte
}

func newApacheLog(t *testing.T) *apacheLog {
	work := t.TempDir()
	in := &In{Dir: filepath.Join(work, "old"), DataDir: filepath.Join(work, "new"), Advertise: "host:1", Yes: true}
	if err := os.CopyFS(in.Dir, os.DirFS(recorded+"c1")); err != nil {
		t.Fatal(err)
	}
	a, err := migrate.OpenApache(in.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	return &apacheLog{t: t, in: in, end: a.End, epoch: a.LastEpoch}
}

// batch appends a batch, and returns its bytes. Like Apache's, it is some milliseconds after the last.
func (l *apacheLog) batch(fill func(*records.BatchBuilder) error) []byte {
	b := records.NewBatchBuilder(l.end, l.epoch, 25*l.end)
	if err := fill(b); err != nil {
		l.t.Fatal(err)
	}
	batch, at := b.Batch(), len(l.tail)
	l.end, l.tail = batch.EndOffset(), append(l.tail, batch...)
	return l.tail[at:]
}

// add appends a batch for each record, and returns the last one.
func (l *apacheLog) add(all ...records.Record) (last []byte) {
	for _, r := range all {
		last = l.batch(func(b *records.BatchBuilder) error { return b.Add(r, 0) })
	}
	return last
}

func (l *apacheLog) elect() {
	l.epoch++
	l.batch(func(b *records.BatchBuilder) error {
		return b.AddControl(&records.LeaderChange{LeaderID: 1, Voters: []int32{1, 2, 3}})
	})
}

// alter appends a NoOp with one byte changed, and a correct checksum.
func (l *apacheLog) alter(at int, to byte) {
	b := l.add(&records.NoOp{})
	b[(at+len(b))%len(b)] = to
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
}

func (l *apacheLog) migrate() error {
	segment := filepath.Join(l.in.Dir, datadir.MetadataDir, "00000000000000000000.log")
	log, err := os.ReadFile(segment)
	if err = errors.Join(err, os.WriteFile(segment, append(log, l.tail...), 0o600)); err != nil {
		l.t.Fatal(err)
	}
	return cmdtest.Execute(l.t, l.in, io.Discard)
}

func TestLogThatCannotContinueIsRefusedAndNotSealed(t *testing.T) {
	t.Parallel()
	const next = int16(records.LatestMetadataVersion) + 1
	feature := func(name string, level int16) func(*apacheLog) {
		return func(l *apacheLog) { l.add(&records.FeatureLevel{Name: name, Level: level}) }
	}
	for _, test := range []struct {
		want   string
		change func(*apacheLog)
	}{
		{"cannot read this log", func(l *apacheLog) { l.alter(-4, 63) }}, // the type of the record
		{"cannot read this log", func(l *apacheLog) { l.alter(-3, 1) }},  // its version
		{"is compressed", func(l *apacheLog) { l.alter(22, 1) }},
		{"unknown metadata.version 99", feature(records.FeatureMetadataVersion, 99)},
		{"does not support metadata.version", feature(records.FeatureMetadataVersion, next)},
		{"does not support new.version=1", feature("new.version", 1)},
		{"unfinished metadata transaction", func(l *apacheLog) { l.add(&records.BeginTransaction{}, &records.NoOp{}) }},
		{"ends in zeros", func(l *apacheLog) { l.tail = make([]byte, 4096) }},
	} {
		l := newApacheLog(t)
		test.change(l)
		cmdtest.CheckRefused(t, l.migrate(), test.want)
		if _, sealed, err := migrate.ReadIdentity(l.in.Dir); sealed || err != nil {
			t.Errorf("%s: the directory is sealed: %v", test.want, err)
		}
	}
}

func TestApachesTransactionsOfSeveralBatchesMigrate(t *testing.T) {
	t.Parallel()
	l := newApacheLog(t)
	topic := func(id byte, name string) records.Record {
		return &records.Topic{Name: name, TopicID: records.UUID{id}}
	}
	l.add(&records.BeginTransaction{}, topic(1, "ended"), &records.EndTransaction{}, topic(2, "between"))
	l.add(&records.BeginTransaction{}, topic(3, "aborted"))
	l.elect()
	l.add(&records.AbortTransaction{}, topic(4, "after"))
	if err := l.migrate(); err != nil {
		t.Fatal(err)
	}
	img := cmdtest.RunFixedNode(t, l.in.DataDir).Controller().Image()
	var found []string
	for _, name := range []string{"ended", "between", "aborted", "after"} {
		if _, ok := img.TopicByName(name); ok {
			found = append(found, name)
		}
	}
	if fmt.Sprint(found) != "[ended between after]" || img.ContinuationAfter(l.epoch).Offset != l.end {
		t.Errorf("the topics are %v, and the log continues at %+v, not %d", found, img.ContinuationAfter(0), l.end)
	}
}

func TestDirectoryThatWasFormattedAgainIsNotComparedWithTheOthers(t *testing.T) {
	t.Parallel()
	alone := newApacheLog(t)
	alone.elect() // so its log would be the newest
	alone.batch(func(b *records.BatchBuilder) error {
		return b.AddControl(&records.KRaftVoters{Voters: []records.Voter{{ID: 1, DirectoryID: records.UUID{9}}}})
	})
	other := filepath.Join(t.TempDir(), "c2")
	if err := os.CopyFS(other, os.DirFS(recorded+"c2")); err != nil {
		t.Fatal(err)
	}
	alone.in.Others = []string{other}
	cmdtest.CheckRefused(t, alone.migrate(), "share no voter")
}
