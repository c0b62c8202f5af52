package data

import (
	"archive/tar"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yakt/raftlog/migrate"
)

// The names in the directory of `yakt backup --keep`. Each run begins under the same name, so it
// holds the same lock and removes what a killed one has left.
const (
	nextInSeries = "next.backup"
	seriesLayout = "yakt-20060102T150405.000Z.backup"
)

// joinSeries names a complete backup after its time, and then deletes the oldest ones beside it.
//
// Controllers that lose all their volumes start an empty cluster, whose backups succeed. So a backup
// only goes if the new one is of the same cluster, and its log is at least as far.
func (s *saved) joinSeries(keep int) error {
	dir, name := filepath.Dir(s.File), s.Time.Format(seriesLayout)
	if err := os.Rename(s.File, filepath.Join(dir, name)); err != nil {
		return err
	}
	s.File = filepath.Join(dir, name)
	entries, err := os.ReadDir(dir) // the oldest first
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		_, err := time.Parse(seriesLayout, e.Name())
		return err != nil || e.Name() == name
	})
	for _, e := range others[:max(0, len(others)+1-keep)] {
		file := filepath.Join(dir, e.Name())
		if old, err := describe(file); err != nil || old.Cluster != s.Cluster || old.Epoch > s.Epoch || old.End > s.End {
			s.Spared = append(s.Spared, file)
			continue
		}
		if err := os.Remove(file); err != nil {
			return err
		}
		s.Deleted = append(s.Deleted, file)
	}
	return nil
}

// describe reads the first file in a backup.
func describe(path string) (b migrate.Backup, _ error) {
	file, err := os.Open(path)
	if err != nil {
		return b, err
	}
	defer file.Close()
	archive := tar.NewReader(file)
	if _, err = archive.Next(); err == nil {
		err = json.NewDecoder(archive).Decode(&b)
	}
	return b, err
}
