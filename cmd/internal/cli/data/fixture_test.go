package data

// This file builds metadata logs, and stores them as a broker does.

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/records"
)

const (
	testCluster = "MkU3OEVBNTcwNTJENDM2Qg"
	// testLevel is a metadata.version with transactions and log directories.
	testLevel records.MetadataVersion = 21
)

// A testLog is a metadata log. Its methods return a longer one, so that a history can branch.
type testLog struct {
	t testing.TB
	// start is the snapshot that the batches continue, or nil.
	start   *image.Image
	batches []records.Batch
	img     *image.Image
}

// newTestLog returns the log of a cluster with the brokers 101 to 103 and the topic "old".
func newTestLog(t testing.TB) testLog {
	l := testLog{t: t, img: new(image.Image)}.elect(1)
	l = l.add(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(testLevel)})
	for id := int32(101); id <= 103; id++ {
		l = l.add(&records.RegisterBroker{BrokerID: id, BrokerEpoch: l.img.EndOffset(), IncarnationID: records.UUID{1: byte(id)}})
	}
	return l.topic("old", 1)
}

func (l testLog) append(batches ...records.Batch) testLog {
	edit := l.img.Edit()
	for _, batch := range batches {
		edit.ReplayBatch(batch)
	}
	l.batches, l.img = slices.Concat(l.batches, batches), edit.Image()
	return l
}

func (l testLog) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l testLog) elect(epoch int32) testLog {
	builder := records.NewBatchBuilder(l.img.EndOffset(), epoch, l.img.Timestamp()+1)
	l.must(builder.AddControl(&records.LeaderChange{LeaderID: 1, Voters: []int32{1}, GrantingVoters: []int32{1}}))
	return l.append(builder.Batch())
}

// add appends one batch.
func (l testLog) add(all ...records.Record) testLog {
	builder := records.NewBatchBuilder(l.img.EndOffset(), l.img.Epoch(), l.img.Timestamp()+1)
	for _, record := range all {
		l.must(builder.Add(record, records.VersionOf(record, testLevel)))
	}
	return l.append(builder.Batch())
}

func (l testLog) idle() testLog { return l.add(&records.NoOp{}).add(&records.NoOp{}) }

func topicID(name string) records.UUID {
	sum := sha256.Sum256([]byte(name))
	return records.UUID(sum[:16])
}

func partitionOf(topic string, id, epoch int32) *records.Partition {
	replicas := []int32{101, 102, 103}
	return &records.Partition{
		TopicID: topicID(topic), PartitionID: id, Replicas: replicas, ISR: replicas, Leader: 101,
		LeaderEpoch: epoch, PartitionEpoch: epoch, Directories: make([]records.UUID, len(replicas)),
	}
}

func (l testLog) topic(name string, partitions int32) testLog {
	all := []records.Record{&records.Topic{Name: name, TopicID: topicID(name)}}
	for id := range partitions {
		all = append(all, partitionOf(name, id, 0))
	}
	return l.add(all...)
}

// restored continues the log as a restore has done an hour ago.
func (l testLog) restored() testLog { return l.continued(l.img.AfterLoss(time.Now().Add(-time.Hour))) }

func (l testLog) continued(r records.Restoration) testLog {
	r.LastEpoch = l.img.Epoch()
	batches, err := r.Batches(l.img.EndOffset(), r.Epoch(l.img.Epoch()), 1)
	l.must(err)
	return l.append(batches...)
}

// followed stores what the controller does when it lets brokers follow a restore.
func (l testLog) followed() testLog {
	loss := l.img.Loss()
	loss.Followed = true
	return l.add(loss.Record())
}

// observed stores what a controller on an old volume does when a broker shows records after the end of another log.
func (l testLog) observed(volume testLog) testLog {
	loss := l.img.NewLoss()
	loss.Limit = &records.SnapshotID{EndOffset: volume.img.EndOffset(), Epoch: volume.img.Epoch()}
	return l.add(loss.Record(), image.Lineage{ObservedIn: l.img.Epoch(), MinLeaderEpoch: 1}.Record())
}

// withVoter makes controller 1 in a directory the only voter.
func (l testLog) withVoter(dir string) testLog {
	builder := records.NewBatchBuilder(l.img.EndOffset(), l.img.Epoch(), l.img.Timestamp()+1)
	l.must(builder.AddControl(&records.KRaftVoters{Voters: []records.Voter{{ID: 1, DirectoryID: topicID(dir)}}}))
	return l.append(builder.Batch())
}

// compacted replaces all batches by a snapshot.
func (l testLog) compacted() testLog { return testLog{t: l.t, start: l.img, img: l.img} }

// writeTo stores the log as a node of Apache Kafka does, with one batch in each segment if manySegments is set.
func (l testLog) writeTo(dir string, node int32, manySegments bool) string {
	l.t.Helper()
	logDir := filepath.Join(dir, datadir.MetadataDir)
	l.must(os.MkdirAll(logDir, 0o700))
	identity := fmt.Sprintf("#\n#Thu Jan 01 00:00:00 UTC 2026\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\nversion=1\n",
		testCluster, node, topicID(dir))
	files := map[string][]byte{"../meta.properties": []byte(identity)}

	start := cmp.Or(l.start, new(image.Image))
	if l.start != nil {
		var checkpoint bytes.Buffer
		l.must(start.WriteCheckpoint(&checkpoint, start.Timestamp()))
		files[records.SnapshotID{EndOffset: start.EndOffset(), Epoch: start.Epoch()}.FileName()] = checkpoint.Bytes()
	}
	segment := segmentName(start.EndOffset())
	files[segment] = nil
	for _, batch := range l.batches {
		if manySegments {
			segment = segmentName(batch.BaseOffset())
		}
		files[segment] = append(files[segment], batch...)
	}

	for name, content := range files {
		l.must(os.WriteFile(filepath.Join(logDir, name), content, 0o600))
	}
	return dir
}

func segmentName(offset int64) string { return fmt.Sprintf("%020d.log", offset) }

// onBroker stores the log in the directory of a broker, and onController in that of Apache's controller 1.
func (l testLog) onBroker(dir string, id int32) string { return l.writeTo(dir, id, false) }

func (l testLog) onController(dir string) string {
	l.writeTo(dir, 1, false)
	l.must(os.WriteFile(filepath.Join(dir, datadir.MetadataDir, "quorum-state"), []byte(`{"currentVoters":[{"voterId":1}]}`), 0o600))
	return dir
}

// filesIn returns the content and the time of each file and folder below a directory.
func filesIn(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		content, _ := os.ReadFile(path) // A folder has none.
		files[path] = fmt.Sprint(info.ModTime(), sha256.Sum256(content))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
