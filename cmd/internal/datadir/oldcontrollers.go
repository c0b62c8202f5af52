package datadir

import (
	"path/filepath"
	"time"

	"yakt/cmd/internal/peers"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
)

const (
	// OldControllersFile is the note in a data directory that has an OldControllers.
	OldControllersFile = "old-controllers.json"
	// TakeOverFile is the note of --take-over in Apache's directory.
	TakeOverFile      = "take-over.json"
	oldControllersFor = 30 * 24 * time.Hour
)

// OldControllers tells a node where Apache's controllers ran, and until when to look for them.
type OldControllers struct {
	Addrs []string  `json:"addresses"`
	Until time.Time `json:"until"`
}

// NoteMigration writes what a node must know of Apache's controllers to its new data directory: their
// addresses, and their security. img is the state at the end of their log.
func NoteMigration(dir string, img *image.Image, node int32) error {
	// Without this note, the first start would have to replay the log once more.
	if err := ProtectionOf(img, node).Write(dir); err != nil {
		return err
	}
	old := OldControllers{Until: time.Now().Add(oldControllersFor).UTC().Truncate(time.Second)}
	for c := range img.Controllers() {
		for _, e := range c.EndPoints {
			old.Addrs = append(old.Addrs, peers.Addr(e.Host, e.Port))
		}
	}
	return migrate.WriteNote(filepath.Join(dir, OldControllersFile), old)
}

// VoterAddresses returns an address of each voter with one of these ids that the image has one for.
func VoterAddresses(img *image.Image, ids []int32) map[int32]string {
	all := map[int32]string{}
	for _, id := range ids {
		if addr, ok := img.Voters().Address(id); ok {
			all[id] = addr
		} else if c, ok := img.Controller(id); ok && len(c.EndPoints) > 0 {
			all[id] = peers.Addr(c.EndPoints[0].Host, c.EndPoints[0].Port)
		}
	}
	return all
}
