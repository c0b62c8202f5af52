package datadir_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/datadir"
)

func TestDataDirectoryIsFoundInEachLayout(t *testing.T) {
	const (
		sealed    = "meta.properties meta.properties.migrated "
		apacheLog = "__cluster_metadata-0/00000000000000000000.log "
		innerData = "yakt/meta.properties yakt/raft/LOCK "
	)
	for name, c := range map[string]struct{ files, data string }{
		"new":                                  {"", "."},
		"yakt server":                          {"meta.properties raft/LOCK", "."},
		"yakt server, beside another node":     {"meta.properties raft/LOCK " + innerData, "."},
		"formatted by Kafka's scripts":         {sealed + "take-over.json first-start.json", "yakt"},
		"started by Kafka's scripts":           {sealed + "take-over.json " + innerData, "yakt"},
		"without the files of the format":      {innerData, "yakt"},
		"without the note of the format":       {sealed + innerData, "yakt"},
		"taken over":                           {sealed + "take-over.json " + apacheLog + innerData, "yakt"},
		"taken over, without its identity":     {sealed + "take-over.json " + apacheLog + "yakt/raft/000002.log", "yakt"},
		"taken over into another directory":    {sealed + "take-over.json " + apacheLog, "."},
		"migrated by hand into the folder":     {sealed + apacheLog + innerData, "."},
		"Apache's, with the folder of a trial": {"meta.properties " + apacheLog + innerData, "."},
		"handed back":                          {"meta.properties " + apacheLog + "yakt/meta.properties.migrated", "."},
	} {
		dir := t.TempDir()
		for file := range strings.FieldsSeq(c.files) {
			path := filepath.Join(dir, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}

		layout := datadir.Inspect(dir)
		if want := filepath.Join(dir, c.data); layout.Data != want {
			t.Errorf("%s: the data directory is %s, want %s", name, layout.Data, want)
		}
		if layout.IsNested() && layout.CheckStart() == nil {
			t.Errorf("%s: a node may start beside its data", name)
		}
	}
}
