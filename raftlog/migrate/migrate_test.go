package migrate

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

const apacheLog = "old/__cluster_metadata-0/00000000000000000000.log"

// newApache writes the directory of a controller with three batches, and then further bytes.
func newApache(t *testing.T, further string) *vfs.MemFS {
	t.Helper()
	fs := vfs.NewCrashableMem()
	if err := store.MakeDir(fs, "old/"+store.MetadataDir); err != nil {
		t.Fatal(err)
	}
	if err := (store.Identity{Cluster: "c", Node: 1, Directory: records.UUID{1}}).Write(fs, "old"); err != nil {
		t.Fatal(err)
	}
	log := ""
	for offset, r := range []records.Record{
		nil, &records.FeatureLevel{Name: "kraft.version"}, &records.Topic{Name: "t", TopicID: records.UUID{2}},
	} {
		b := records.NewBatchBuilder(int64(offset), 3, int64(offset+1))
		var err error
		if r == nil {
			err = b.AddControl(&records.LeaderChange{LeaderID: 1})
		} else {
			err = b.Add(r, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		log += string(b.Batch())
	}
	file, err := createFile(fs, apacheLog)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteString(log + further)
	if err := errors.Join(err, file.close(), store.SyncDir(fs, "old/"+store.MetadataDir)); err != nil {
		t.Fatal(err)
	}
	return fs
}

// TestCutOffBatchIsTheEnd has the beginning of a fourth batch, and then damage in its place.
func TestCutOffBatchIsTheEnd(t *testing.T) {
	b := records.NewBatchBuilder(3, 3, 9)
	if err := b.Add(&records.FeatureLevel{Name: "kraft.version"}, 0); err != nil {
		t.Fatal(err)
	}
	whole := string(b.Batch())
	for further, want := range map[string]string{
		whole[:10]:                              "",
		whole[:len(whole)-1]:                    "",
		whole[:len(whole)-1] + "x" + whole:      "damaged",
		whole[:9] + "\x10" + whole[10:]:         "damaged", // in the length
		whole[:9] + "\x10" + whole[10:] + whole: "damaged",
		strings.Repeat("x", 100):                "damaged",
	} {
		a, err := openApache(newApache(t, further), "old")
		switch {
		case want != "":
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v", further, err)
			}
		case err != nil:
			t.Errorf("%q: %v", further, err)
		case a.End != 3:
			t.Errorf("%q: the log ends at %d", further, a.End)
		}
	}
	if _, err := openApache(vfs.NewMem(), "old"); err == nil || !strings.Contains(err.Error(), store.MetaFile) {
		t.Error(err)
	}
}

// TestCopyOfABrokerIsRecognized has static voters, which only quorum-state lists.
func TestCopyOfABrokerIsRecognized(t *testing.T) {
	for voters, want := range map[string]bool{
		`"currentVoters":[{"voterId":1},{"voterId":2}],"data_version":0`: false,
		`"currentVoters":[{"voterId":2},{"voterId":3}],"data_version":0`: true,
		`"data_version":1`: false,
	} {
		fs := newApache(t, "")
		file, err := createFile(fs, "old/"+store.MetadataDir+"/"+quorumStateFile)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.WriteString(`{"leaderId":2,"leaderEpoch":4,` + voters + "}")
		if err := errors.Join(err, file.close()); err != nil {
			t.Fatal(err)
		}
		a, err := readApache(fs, "old")
		if err != nil {
			t.Fatal(err)
		}
		if a.Follows() != want || a.Epoch != 4 {
			t.Errorf("%s: follows %t, epoch %d", voters, a.Follows(), a.Epoch)
		}
	}
}
