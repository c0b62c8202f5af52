package dev

// This file decides whether a folder belongs to `yakt dev`, and reads what the cluster in it needs of a start.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/raftlog/store"
	"yakt/records/text/printed"
)

const (
	// markerFile shows that a folder belongs to `yakt dev`, and contains its ownNodes.
	markerFile = "yakt-dev.json"
	lockFile   = "lock"
)

// systemEntries are created by operating systems, also in a folder that their users take for empty.
var systemEntries = []string{"lost+found", ".DS_Store"}

// checkOwnFolder refuses a folder with files of others, because a start overwrites and deletes some by their names.
// It changes nothing.
func checkOwnFolder(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot use the data directory: %w; choose another --data-dir", err)
	}

	// Earlier releases wrote no marker. They created an empty lock file, and then the first controller.
	lock, err := os.Lstat(filepath.Join(dir, lockFile))
	hasLock := err == nil && lock.Mode().IsRegular() && lock.Size() == 0
	first := nodeDir(dir, "controller", 1)
	hasController := exists(filepath.Join(first, controllerLogFile)) || exists(filepath.Join(first, dataFolder, store.MetaFile))
	if exists(filepath.Join(dir, markerFile)) || hasLock && hasController {
		return nil
	}

	for _, entry := range entries {
		name := entry.Name()
		if isOwnLock := hasLock && name == lockFile; !isOwnLock && !slices.Contains(systemEntries, name) {
			return fmt.Errorf("%s is not a folder of `yakt dev`, and contains %q; name a new or empty folder with --data-dir", dir, name)
		}
	}
	return nil
}

// ownNodes has the highest numbers of nodes that `yakt dev` has ever started in a folder. A user may have added others by hand,
// whose ids it must not take.
type ownNodes struct {
	Brokers     int `json:"brokers"`
	Controllers int `json:"controllers"`
}

// readOwnNodes counts the nodes' folders too, because an earlier release wrote no marker. The marker remembers a node whose folder
// has been deleted.
func readOwnNodes(dir string) (own ownNodes) {
	content, _ := os.ReadFile(filepath.Join(dir, markerFile))
	json.Unmarshal(content, &own) // Without a readable marker, only the folders count.
	for own.Brokers < MaxBrokers && exists(nodeDir(dir, "broker", firstBrokerID+own.Brokers)) {
		own.Brokers++
	}
	for own.Controllers < MaxControllers && exists(nodeDir(dir, "controller", 1+own.Controllers)) {
		own.Controllers++
	}
	return own
}

// markOwnFolder writes the markerFile, before a start with some numbers of nodes.
func markOwnFolder(dir string, brokers, controllers int) error {
	own := readOwnNodes(dir)
	content, _ := json.Marshal(ownNodes{max(own.Brokers, brokers), max(own.Controllers, controllers)}) // Numbers cannot fail to encode.
	return os.WriteFile(filepath.Join(dir, markerFile), content, 0o600)
}

// storedCluster is what the controllers in a folder have stored. It is zero for a new folder.
type storedCluster struct {
	exists bool
	// brokers and controllers are the numbers of nodes that the cluster needs. A node that has never joined does not count.
	brokers, controllers int
	// protection is that of the last start.
	protection datadir.Protection
}

// readStoredCluster reads the newest metadata in a folder whose cluster is stopped.
func readStoredCluster(dir string) (stored storedCluster) {
	own, newest := readOwnNodes(dir), new(image.Image)
	for id := 1; id <= MaxControllers; id++ {
		data := filepath.Join(nodeDir(dir, "controller", id), dataFolder)
		if datadir.InspectLayout(data).Kind == datadir.New {
			continue
		}
		img, err := readImage(data)
		if err != nil {
			// The controller's own start explains the damage. No new cluster may be created beside it.
			stored.exists = true
			stored.controllers = max(stored.controllers, id)
		} else if img.EndOffset() > newest.EndOffset() {
			newest = img
			stored.protection, _ = datadir.ReadProtection(data) // A controller with a full disk has written none.
		}
	}

	stored.exists = stored.exists || newest.MetadataVersion() != 0
	for b := range newest.Brokers() {
		if number := int(b.ID) - firstBrokerID + 1; number <= own.Brokers {
			stored.brokers = max(stored.brokers, number)
		}
	}
	if voters := newest.Voters(); voters != nil {
		for _, voter := range voters.Voters {
			if id := int(voter.ID); id <= own.Controllers {
				stored.controllers = max(stored.controllers, id)
			}
		}
	}
	if stored.controllers > 0 && stored.controllers%2 == 0 {
		stored.controllers++ // A start was interrupted while the quorum grew.
	}
	return stored
}

func readImage(data string) (_ *image.Image, err error) {
	stopped, err := datadir.OpenStopped(data)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stopped.Close()) }()
	return datadir.ReplayLog(stopped, nil)
}

// countNodes returns how many nodes of a role to start. wanted is 0 without the flag. It refuses to leave nodes out, because the
// cluster would wait for them.
func countNodes(role string, wanted, stored, usual int) (int, error) {
	if wanted != 0 && wanted < stored {
		return 0, fmt.Errorf("the cluster has %s; start it with --%ss %d or without that flag, or choose another --data-dir",
			printed.Amount(stored, role), role, stored)
	}
	return cmp.Or(wanted, stored, usual), nil
}
