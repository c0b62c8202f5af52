package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// inspectDataDir reports whether a data directory is empty. It refuses a directory of Apache Kafka.
// Such a directory has a meta.properties file too. Under its cluster id, YAKt would offer brokers a
// different history than the one they know.
func inspectDataDir(dir string) (isNew bool, err error) {
	for _, name := range []string{"bootstrap.checkpoint", filepath.Join(metadataDir, "quorum-state")} {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return false, fmt.Errorf("the data directory %s belongs to Apache Kafka; "+
				"choose an empty one with -d (log.dirs)", dir)
		}
	}
	_, err = os.Stat(filepath.Join(dir, "meta.properties"))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("cannot read the data directory: %w", err)
	}
	return false, nil
}
