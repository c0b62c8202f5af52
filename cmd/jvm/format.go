package jvm

// This file does for a broker what `kafka-storage.sh format` does. A broker needs only one of that tool's files.

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
	"yakt/records/properties"
)

// Format assigns a broker's log directory to a cluster, under a new directory id. It leaves a directory of that cluster as
// it is, and refuses that of another one.
func Format(dir, clusterID string, nodeID int32) error {
	path := filepath.Join(dir, store.MetaFile)
	content, err := os.ReadFile(path)
	if err == nil {
		return checkCluster(dir, content, clusterID)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if err := store.MakeDir(vfs.Default, dir); err != nil {
		return err
	}
	return store.ReplaceFile(vfs.Default, path, PropertiesText(map[string]string{
		"version":      "1",
		"cluster.id":   clusterID,
		"node.id":      fmt.Sprint(nodeID),
		"directory.id": records.RandomUUID(rand.Reader).String(),
	}))
}

func checkCluster(dir string, meta []byte, clusterID string) error {
	list, err := properties.Parse(meta, properties.Latin1)
	if err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(dir, store.MetaFile), err)
	}
	for _, property := range list {
		if property.Key == "cluster.id" && property.Value != clusterID {
			return fmt.Errorf("%s belongs to the cluster %s, but the controller to %s; delete the data of both to start again",
				dir, property.Value, clusterID)
		}
	}
	return nil
}
