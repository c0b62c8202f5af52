package migrate

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// Controller is an Apache controller that will continue a log.
type Controller struct {
	ID   int32
	Host string
	Port uint16
}

// Out migrates the log of a stopped node to Apache's controllers. The new directory has a folder
// for each of them, named by its id. All folders get their names at once. So they always have the
// same last record, which names the controllers as voters, with new directory ids.
//
// listener is the name of the controllers' listener. progress gets the next offset of a folder.
func Out(
	old, new, listener string, controllers []Controller, progress func(folder string, offset int64),
) error {
	return out(vfs.Default, old, new, listener, controllers, progress)
}

func out(
	fs vfs.FS, old, new, listener string, controllers []Controller, progress func(folder string, offset int64),
) (err error) {
	m := move{fs, []string{old}, new}
	if err := withLock(fs, old, func(vfs.FS, string) error { return m.begin() }); err != nil {
		return err
	}
	from, err := offline.OpenFS(fs, old)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	voters, last, err := newVoters(from, listener, controllers)
	if err != nil {
		return err
	}
	err = m.write(func(part string) error {
		for _, v := range voters {
			folder := fmt.Sprint(v.ID)
			id := store.Identity{Cluster: from.ClusterID(), Node: v.ID, Directory: v.DirectoryID}
			show := func(offset int64) { progress(folder, offset) }
			if err := writeControllerDir(fs, from, fs.PathJoin(part, folder), id, last, show); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return m.finish()
}

// newVoters returns the controllers with new directory ids, and the batch with them that ends the
// log.
func newVoters(
	from *offline.Directory, listener string, controllers []Controller,
) ([]records.Voter, records.Batch, error) {
	r := &records.KRaftVoters{}
	for _, c := range controllers {
		r.Voters = append(r.Voters, records.Voter{
			ID:          c.ID,
			DirectoryID: records.RandomUUID(rand.Reader),
			Endpoints:   []records.VoterEndpoint{{Name: listener, Host: c.Host, Port: c.Port}},
			MaxKRaft:    1,
		})
	}
	b := records.NewBatchBuilder(from.EndOffset(), from.Epoch(), time.Now().UnixMilli())
	if err := b.AddControl(r); err != nil {
		return nil, nil, err
	}
	return r.Voters, b.Batch(), nil
}

func writeControllerDir(
	fs vfs.FS, from *offline.Directory, dir string, id store.Identity, last records.Batch, progress func(int64),
) error {
	metadata := fs.PathJoin(dir, store.MetadataDir)
	h := &records.HandBack{Last: last}
	log, _ := h.Log(from.Batches(), h)
	if _, err := export(fs, from, log, metadata, SegmentBytes, progress); err != nil {
		return err
	}
	if err := writeQuorumState(fs, metadata, records.Restoration{Time: time.Now()}.Epoch(from.Term())); err != nil {
		return err
	}
	return id.Write(fs, dir)
}

// writeQuorumState lets Apache's controller start in an epoch far above YAKt's. An epoch is then
// never used twice, even if an old node starts by mistake.
func writeQuorumState(fs vfs.FS, metadata string, epoch int32) error {
	return writeText(fs, fs.PathJoin(metadata, quorumStateFile), fmt.Sprintf(
		`{"leaderId":-1,"leaderEpoch":%d,"votedId":-1,"votedDirectoryId":"%s","data_version":1}`, epoch, records.UUID{}))
}

// UndoOut gives the directory old back to its node, and removes the new one, which Out has written.
// It refuses that if a controller has ever started on one of the folders: brokers can then know an
// epoch or records that the old directory lacks.
func UndoOut(old, new string) error { return undoOut(vfs.Default, old, new) }

func undoOut(fs vfs.FS, old, new string) error {
	return withLock(fs, old, func(vfs.FS, string) error {
		return move{fs, []string{old}, new}.undo(func() error { return checkNeverStarted(fs, new) })
	})
}

// checkNeverStarted looks for files that Apache Kafka creates at its start. The voters in the log
// tell which folders there must be.
func checkNeverStarted(fs vfs.FS, dir string) error {
	folders, err := listContent(fs, dir)
	if err != nil {
		return err
	}
	if len(folders) == 0 {
		return fmt.Errorf("%s is empty; move the folders of all controllers back first", dir)
	}
	a, err := readApache(fs, fs.PathJoin(dir, folders[0]))
	if err != nil {
		return err
	}
	if a.Voters == nil {
		return fmt.Errorf("%s names no voters; `yakt migrate out` has not written it", a.root)
	}
	for _, v := range a.Voters.Voters {
		folder := fs.PathJoin(dir, fmt.Sprint(v.ID))
		files, err := fs.List(fs.PathJoin(folder, store.MetadataDir))
		if err != nil {
			return fmt.Errorf("%w; move the folders of all controllers back first", err)
		}
		if slices.ContainsFunc(files, showsApacheStarted) {
			return fmt.Errorf("a controller has started on %s since the migration; "+
				"go back with `yakt migrate in`", folder)
		}
	}
	return nil
}

// showsApacheStarted reports whether a file beside the log is one that YAKt does not write.
func showsApacheStarted(file string) bool {
	_, isCheckpoint := records.ParseSnapshotFileName(file)
	return !isCheckpoint && !strings.HasSuffix(file, segmentSuffix) && file != quorumStateFile
}
