package migrate

// This file migrates the log of a stopped YAKt node to Apache's controllers, for `yakt migrate out DIR`. It writes one
// directory for each controller, with the same log and a last batch that makes them the voters (KIP-853).
// move.go keeps the two sides from both starting.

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

// dynamicQuorumVersion is the kraft.version with which a quorum keeps its voters in the log (KIP-853).
const dynamicQuorumVersion = 1

// Controller is an Apache controller that will continue a log.
type Controller struct {
	ID   int32
	Host string
	Port uint16
}

// Out migrates the log of the stopped node in the directory old to Apache's controllers, and seals old. The directory
// new gets a folder for each of them, named by its id. All folders get their names at once. So they always have the
// same last record, which names the controllers as voters, with new directory ids.
//
// listener is the name of the controllers' listener. progress gets the next offset of a folder.
func Out(
	old, new, listener string, controllers []Controller, progress func(folder string, offset int64),
) error {
	return out(vfs.Default, old, new, listener, controllers, progress)
}

func out(
	fs vfs.FS, oldDir, newDir, listener string, controllers []Controller, progress func(folder string, offset int64),
) (err error) {
	// begin comes before the log is opened, because it lifts the seal of an interrupted attempt, and a sealed directory
	// does not open. From then on, the open directory holds the lock.
	m := move{fs: fs, oldDirs: []string{oldDir}, newDir: newDir}
	if err := withLock(fs, oldDir, func(vfs.FS, string) error { return m.begin() }); err != nil {
		return err
	}
	from, err := offline.OpenFS(fs, oldDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()

	voters, votersBatch, err := newVoters(from, listener, controllers)
	if err != nil {
		return err
	}

	err = m.write(func(part string) error {
		for _, voter := range voters {
			folder := controllerFolder(voter.ID)
			id := store.Identity{Cluster: from.ClusterID(), Node: voter.ID, Directory: voter.DirectoryID}
			folderProgress := func(offset int64) { progress(folder, offset) }

			err := writeControllerDir(fs, from, fs.PathJoin(part, folder), id, votersBatch, folderProgress)
			if err != nil {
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

// controllerFolder returns the name of the folder that Out writes for the controller with a node id.
func controllerFolder(node int32) string { return fmt.Sprint(node) }

// newVoters returns the controllers with new directory ids, and the batch with them that ends the
// log.
func newVoters(
	from *offline.Directory, listener string, controllers []Controller,
) ([]records.Voter, records.Batch, error) {
	record := &records.KRaftVoters{}
	for _, controller := range controllers {
		record.Voters = append(record.Voters, records.Voter{
			ID:          controller.ID,
			DirectoryID: records.RandomUUID(rand.Reader),
			Endpoints:   []records.VoterEndpoint{{Name: listener, Host: controller.Host, Port: controller.Port}},
			MaxKRaft:    dynamicQuorumVersion,
		})
	}

	builder := records.NewBatchBuilder(from.EndOffset(), from.Epoch(), time.Now().UnixMilli())
	if err := builder.AddControl(record); err != nil {
		return nil, nil, err
	}
	return record.Voters, builder.Batch(), nil
}

// writeControllerDir writes the directory of one Apache controller, with the log of a node and then votersBatch.
func writeControllerDir(
	fs vfs.FS, from *offline.Directory, dir string, id store.Identity, votersBatch records.Batch, progress func(int64),
) error {
	// These are the batches that a node would hand back if it had stored a last entry with these voters.
	lastEntry := &records.Rollback{Last: votersBatch}
	batches, _ := lastEntry.Log(from.Batches(), lastEntry)

	logDir := fs.PathJoin(dir, store.MetadataDir)
	if _, err := export(fs, from, batches, logDir, SegmentBytes, progress); err != nil {
		return err
	}

	firstEpoch := records.Restoration{Time: time.Now()}.Epoch(from.Term())
	if err := writeQuorumState(fs, logDir, firstEpoch); err != nil {
		return err
	}
	return id.Write(fs, dir)
}

// writeQuorumState durably writes the file quorum-state of a controller that knows no leader and has not voted. It
// lets Apache's controller start in an epoch far above YAKt's. An epoch is then never used twice, even if an old node
// starts by mistake.
func writeQuorumState(fs vfs.FS, logDir string, epoch int32) error {
	state := fmt.Sprintf(
		`{"leaderId":-1,"leaderEpoch":%d,"votedId":-1,"votedDirectoryId":"%s","data_version":1}`, epoch, records.UUID{})
	return writeText(fs, fs.PathJoin(logDir, quorumStateFile), state)
}

// UndoOut gives the directory old back to its node, and removes the new one, which Out has written.
// It refuses that if a controller has ever started on one of the folders: brokers can then know an
// epoch or records that the old directory lacks.
func UndoOut(old, new string) error { return undoOut(vfs.Default, old, new) }

func undoOut(fs vfs.FS, oldDir, newDir string) error {
	m := move{fs: fs, oldDirs: []string{oldDir}, newDir: newDir}
	checkUnused := func() error { return checkNeverStarted(fs, newDir) }
	return withLock(fs, oldDir, func(vfs.FS, string) error { return m.undo(checkUnused) })
}

// returnFolders is the remedy for a missing folder in the output of Out.
const returnFolders = "first move the folders of all controllers back to where `yakt migrate out` wrote them"

// checkNeverStarted returns an error if one of Apache's controllers may have run on its folder in a directory that Out
// has written. It looks for files that Apache Kafka creates at its start. A folder that is missing is an error too,
// because its controller may run on it in another place.
func checkNeverStarted(fs vfs.FS, dir string) error {
	folders, err := listContent(fs, dir)
	if err != nil {
		return err
	}
	if len(folders) == 0 {
		return fmt.Errorf("%s is empty, so --undo cannot check that no Apache controller has started on "+
			"its folders; %s", dir, returnFolders)
	}

	// The voters in any one of the logs tell which folders there must be.
	first, err := readApache(fs, fs.PathJoin(dir, folders[0]))
	if err != nil {
		return err
	}
	if first.Voters == nil {
		return fmt.Errorf("%s lists no voters; `yakt migrate out` did not write it", first.root)
	}

	for _, voter := range first.Voters.Voters {
		folder := fs.PathJoin(dir, controllerFolder(voter.ID))
		files, err := fs.List(fs.PathJoin(folder, store.MetadataDir))
		if err != nil {
			return fmt.Errorf("%w; %s", err, returnFolders)
		}
		if slices.ContainsFunc(files, showsApacheStarted) {
			return fmt.Errorf("a controller has started on %s since the migration, so --undo could lose its changes; "+
				"preview a return to YAKt with `yakt migrate in DIR -d NEW`", folder)
		}
	}
	return nil
}

// showsApacheStarted reports whether a file beside the log is one that YAKt does not write, such as an index.
func showsApacheStarted(file string) bool {
	_, isCheckpoint := records.ParseSnapshotFileName(file)
	isSegment := strings.HasSuffix(file, segmentSuffix)
	writtenByYakt := isCheckpoint || isSegment || file == quorumStateFile
	return !writtenByYakt
}
