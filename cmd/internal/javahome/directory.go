package javahome

// This file has what a format leaves in a controller's directory. The layout is that after a take-over:
//
//	meta.properties           the marker of a seal, which Apache's controller neither starts on nor formats
//	meta.properties.migrated  the ids of the cluster and the node
//	take-over.json            makes `yakt migrate seal --undo` refuse
//	first-start.json          the options of the format, until the node belongs to a cluster
//	yakt/                     the node's data directory
//
// So the directory is sealed before YAKt has stored anything. If JAVA_HOME is taken out without a rollback, Apache's
// controller exits. It would otherwise begin an empty cluster with the same id.

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/agreement"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records"
)

const (
	// firstStartFile is the note with a firstStart.
	firstStartFile = "first-start.json"
	// bootstrapFile has the first records in a directory that Kafka's own tool has formatted.
	bootstrapFile = "bootstrap.checkpoint"
	// votersKey lists the voters of a static quorum.
	votersKey = "controller.quorum.voters"
)

// firstStart says how a node begins a cluster, or joins one. Only a node with this note may begin a cluster.
type firstStart struct {
	MetadataVersion string `json:"metadataVersion"`
	// Features has each NAME=LEVEL.
	Features []string `json:"features,omitempty"`
	// Users has the first SCRAM users as the log will have them, without their passwords.
	Users []*records.UserScramCredential `json:"users,omitempty"`

	// At most one of the fields below is set. Without any, the properties list the voters.

	// Standalone makes the node the only voter of a new cluster.
	Standalone bool `json:"standalone,omitempty"`
	// Voters has the nodes that begin a cluster together, in the form of votersKey.
	Voters string `json:"voters,omitempty"`
	// OnlyJoins says that other nodes begin the cluster.
	OnlyJoins bool `json:"onlyJoins,omitempty"`
}

// flags returns the flags of `yakt server` for a first start. No flag can have the users without their passwords.
func (f firstStart) flags() []string {
	flags := []string{"--take-over=false", "--metadata-version=" + f.MetadataVersion}
	for _, feature := range f.Features {
		flags = append(flags, "--feature="+feature)
	}
	if f.Standalone {
		flags = append(flags, "--standalone")
	}
	if f.Voters != "" {
		flags = append(flags, "--override="+votersKey+"="+f.Voters)
	}
	return flags
}

// check returns an error if a node with an empty data directory must not start with these settings.
func (f firstStart) check(s config.Settings) error {
	// Without a controller to ask, the node would begin a cluster of its own.
	if f.OnlyJoins && len(s.ControllerAddrs()) == 0 {
		return errors.New("this controller is formatted to join a quorum, but its properties file lists no other controller; list them " +
			"in controller.quorum.bootstrap.servers, or add this node to --initial-controllers")
	}
	return s.Mask(s.CheckFirstStart())
}

// isFormatted reports whether a directory has anything of a controller, be that Apache's or YAKt. A part is enough,
// since a format over the rest of a directory would let its node begin a second cluster.
func isFormatted(dir string) (bool, error) {
	found := datadir.InspectLayout(dir)
	if found.Kind == datadir.Unreadable {
		return false, found.Problem
	}

	// For `yakt server`, a directory with only these folders is still new.
	hasFolder := datadir.Exists(dir, store.MetadataDir) || datadir.Exists(dir, store.DatabaseDir)
	return found.IsNested() || found.Kind != datadir.New || hasFolder, nil
}

// completeMarker adds the ids to the marker of a seal, which lacks them if an earlier release has written it.
func completeMarker(dir string) error {
	marker, _ := os.ReadFile(filepath.Join(dir, store.MetaFile)) // A marker that cannot be read is written again.
	if bytes.Contains(marker, []byte("cluster.id=")) || !datadir.Exists(dir, store.SealedFile) {
		return nil
	}

	// A rollback seals the node's data first, and from then on has the marker to itself.
	if found := datadir.InspectLayout(dir); !found.IsNested() || found.Kind != datadir.Whole {
		return nil
	}
	return migrate.Seal(dir)
}

// writeFormat formats a directory. The identity comes last, so the next format repeats one that was interrupted.
func writeFormat(dir, cluster string, node int32, first firstStart) error {
	writeNotes := func() error {
		if err := migrate.WriteStateFile(filepath.Join(dir, firstStartFile), first); err != nil {
			return err
		}
		return migrate.WriteStateFile(filepath.Join(dir, migrate.TakeOverFile), agreement.Promise{Phase: agreement.Done})
	}
	if err := migrate.CreateSealed(dir, store.NewIdentity(cluster, node), writeNotes); err != nil {
		return fmt.Errorf("cannot format %s: %w", dir, err)
	}
	return nil
}

// readFirstStart returns the note of a format, or nil if the directory has none that counts.
func readFirstStart(dir string) (*firstStart, error) {
	// Apache has had the directory since, after an interrupted format or a rollback.
	if datadir.Exists(dir, store.MetadataDir) || datadir.Exists(dir, bootstrapFile) {
		return nil, nil
	}

	first := new(firstStart)
	err := migrate.ReadStateFile(filepath.Join(dir, firstStartFile), first)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return first, err
}

// removeFirstStart takes away the permission to begin a cluster.
func removeFirstStart(dir string) error {
	err := os.Remove(filepath.Join(dir, firstStartFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
