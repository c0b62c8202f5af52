package datadir

import (
	"net"
	"path/filepath"
	"strconv"
	"time"

	"yakt/controller/image"
	"yakt/raftlog/migrate"
)

const (
	// OldControllersFile is the note in a data directory that has an OldControllers.
	OldControllersFile = "old-controllers.json"
	oldControllersFor  = 30 * 24 * time.Hour
)

// OldControllers tells a node where Apache's controllers ran, and until when to look for them.
type OldControllers struct {
	Addrs []string  `json:"addresses"`
	Until time.Time `json:"until"`
}

// NoteOldControllers writes the addresses of the controllers in an image to a new data directory.
func NoteOldControllers(dir string, img *image.Image) error {
	old := OldControllers{Until: time.Now().Add(oldControllersFor).UTC().Truncate(time.Second)}
	for c := range img.Controllers() {
		for _, e := range c.EndPoints {
			old.Addrs = append(old.Addrs, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
		}
	}
	return migrate.WriteNote(filepath.Join(dir, OldControllersFile), old)
}
