package data

// This file has `yakt backup --keep N`, which keeps a series of backups in one directory. Each run adds a backup, and
// then deletes the oldest ones, unless they may have metadata that the new one lacks.

import (
	"archive/tar"
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"yakt/raftlog/migrate"
)

const (
	// nextInSeries is the name of a backup until it is complete. Each run begins under the same name, so it holds the
	// same lock and removes what a killed one has left.
	nextInSeries = "next.backup"
	// seriesLayout turns the time of a complete backup into its name. These names sort by time.
	seriesLayout = "yakt-20060102T150405.000Z.backup"
)

// joinSeries names a complete backup after its time. Then it deletes the oldest ones beside it, so that keep backups
// remain with this one. It records the new name in s, and which files it has deleted or spared.
func (s *savedBackup) joinSeries(keep int) error {
	dir := filepath.Dir(s.File)
	name := s.Time.Format(seriesLayout)
	finalPath := filepath.Join(dir, name)
	if err := os.Rename(s.File, finalPath); err != nil {
		return err
	}
	s.File = finalPath
	if s.Unconfirmed != "" {
		return nil // Even a longer log may lack what the confirmed backups have.
	}

	others, err := listSeries(dir, name)
	if err != nil {
		return err
	}
	surplus := len(others) + 1 - keep
	if surplus <= 0 {
		return nil
	}

	for _, file := range others[:surplus] {
		if !s.supersedes(file) {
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

// listSeries returns the paths of the backups in a directory, the oldest first, except for the one with a given name.
// Files with other kinds of names are no part of the series.
func listSeries(dir, except string) ([]string, error) {
	entries, err := os.ReadDir(dir) // They are sorted by name.
	if err != nil {
		return nil, err
	}

	var paths []string
	for _, entry := range entries {
		_, err := time.Parse(seriesLayout, entry.Name())
		if err == nil && entry.Name() != except {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths, nil
}

// supersedes reports whether this backup makes an older one needless: it is of the same cluster, and its log is at
// least as far. Of a file that is unreadable, that is not known.
//
// Controllers that lose all their volumes start an empty cluster, whose backups succeed. Without this check, those
// would push out the very backups that the operator then needs.
func (s backupSummary) supersedes(olderFile string) bool {
	older, err := readManifest(olderFile)
	if err != nil {
		return false
	}
	return older.Cluster == s.Cluster && older.Epoch <= s.Epoch && older.End <= s.End
}

// readManifest reads the first file in the archive of a backup, which describes its log.
func readManifest(path string) (migrate.Backup, error) {
	var manifest migrate.Backup
	file, err := os.Open(path)
	if err != nil {
		return manifest, err
	}
	defer file.Close()

	archive := tar.NewReader(file)
	if _, err := archive.Next(); err != nil {
		return manifest, err
	}
	err = json.NewDecoder(archive).Decode(&manifest)
	return manifest, err
}
