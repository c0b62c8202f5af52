package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/raftlog/migrate"
)

// Kafka 3.9.1 wrote this log while it moved broker 101 and eight topics from ZooKeeper to KRaft. The
// first dualWriteBytes were there when the topics had moved, but the broker had not.
const (
	fromZooKeeper  = "../../../integration/apache/testdata/controllers-from-zookeeper"
	dualWriteBytes = 5192
)

func TestMigrationFromZooKeeperMustBeFinished(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(fromZooKeeper)); err != nil {
		t.Fatal(err)
	}
	check := func() (*image.Image, error) {
		a, err := migrate.OpenApache(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Close()
		return CheckLog(a, nil)
	}
	img, err := check()
	if err != nil || img.NumTopics() != 8 {
		t.Fatalf("the finished migration: %v", err)
	}

	if err := os.Truncate(filepath.Join(dir, MetadataDir, "00000000000000000000.log"), dualWriteBytes); err != nil {
		t.Fatal(err)
	}
	if _, err := check(); !errors.As(err, new(UnfitError)) || !strings.Contains(err.Error(), "101 still runs in ZooKeeper mode") {
		t.Errorf("the unfinished migration: %v", err)
	}
}
