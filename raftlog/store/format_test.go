package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestDatabaseHasThePinnedFormat names the format by its number on disk, which is the highest that
// the first release can open.
func TestDatabaseHasThePinnedFormat(t *testing.T) {
	const released = 24
	disk := vfs.NewMem()
	for _, when := range []string{"new", "opened again"} {
		s, _ := openTest(t, disk)
		must(s.Close())
		found, err := pebble.Peek("raft", disk)
		if err != nil {
			t.Fatal(err)
		}
		if found.FormatMajorVersion != released {
			t.Errorf("%s: the format is %d, and earlier releases need %d", when, found.FormatMajorVersion, released)
		}
	}
}
