package security

// This file finds the rights by which a node checks its callers: its users, delegation tokens and ACLs. With a leader they are
// those of the published image. Without one, the node's own log may be far ahead of that image, and must not be ignored: a
// deleted super user could otherwise take a backup from any controller that restarts first
// (docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access).

import (
	"context"
	"sync"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
)

// syncRightsInterval is how soon a committed grant survives a crash. It also limits the extra writes while ACLs are loaded in bulk.
const syncRightsInterval = 100 * time.Millisecond

// StoredLog is what Users needs of a *raftlog.Log that may still be opening.
type StoredLog interface {
	Replayed() bool
	StoredVersion() raftlog.StoredVersion
	ReadStored(after records.SnapshotID, visit func(batch records.Batch, committed bool) error) error
}

// noRights counts while a node cannot tell what its log has revoked.
var noRights = access.NoRights()

// storedRights derives rights from a log, and keeps the last result.
type storedRights struct {
	log StoredLog

	// mu guards the fields below. It is held while the log is read, so that a flood of logins causes one read at a time.
	mu sync.Mutex
	// rights was derived from the image applied and from the entries of version. It is nil before the first result.
	rights  *image.Image
	applied *image.Image
	version raftlog.StoredVersion
}

// after returns the rights of the applied image, continued with the entries that follow it.
func (s *storedRights) after(applied *image.Image) (*image.Image, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	version := s.log.StoredVersion()
	if s.rights != nil && s.applied == applied && s.version == version {
		return s.rights, nil
	}

	builder := access.NewRightsBuilder(applied)
	end := records.SnapshotID{EndOffset: applied.EndOffset(), Epoch: applied.Epoch()}
	if err := s.log.ReadStored(end, builder.Add); err != nil {
		return nil, err
	}
	s.rights, s.applied, s.version = builder.Rights(), applied, version
	return s.rights, nil
}

// SetStoredLog reports that the log has restored its snapshot, and that its entries can be read.
func (u *Users) SetStoredLog(log StoredLog) { u.stored.Store(&storedRights{log: log}) }

// Rights returns an image with the users, tokens and ACLs that count on this node now. Use no other part of it.
func (u *Users) Rights() *image.Image {
	rights, _ := u.rights()
	return rights
}

// ProvisionalRights is Rights for access.Caller.Rights. It returns nil while the published image is current.
func (u *Users) ProvisionalRights() *image.Image {
	if rights, outdatedErr := u.rights(); outdatedErr != nil {
		return rights
	}
	return nil
}

// rights is Rights. If they may lack the newest records, it also returns errUsersUnknown.
func (u *Users) rights() (*image.Image, error) {
	// The image is read after the check. The node may catch up at any moment, and an image from before that must not
	// pass as current.
	if u.isCurrent() {
		return u.controller.Image(), nil
	}
	if fallback := u.fallback.Load(); fallback != nil {
		return fallback, errUsersUnknown
	}

	// The controller gets its snapshot a moment before the entries after it can be read.
	stored := u.stored.Load()
	if stored == nil {
		return noRights, errUsersUnknown
	}

	replayed := stored.log.Replayed()
	applied := u.controller.Image()
	rights, err := stored.after(applied)
	switch {
	case err == nil:
		return rights, errUsersUnknown
	case replayed:
		// The image lacks at most the last changes. If the disk has failed, it may be the last copy, and somebody must back it up.
		return applied, errUsersUnknown
	default:
		return noRights, errUsersUnknown
	}
}

// SyncRights calls syncCommitted soon after each committed change of rights, until ctx ends. A log stores that an entry is committed
// only with the next one. So after a power failure in a quiet cluster, neither the old nor the new password of an
// administrator would work without a leader.
func (u *Users) SyncRights(ctx context.Context, syncCommitted func() error) {
	ticker := time.NewTicker(syncRightsInterval)
	defer ticker.Stop()

	synced := new(image.Image)
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}

		applied := u.controller.Image()
		if !applied.SharesRights(synced) {
			_ = syncCommitted() // A failed write stops the log, which reports that itself.
		}
		synced = applied
	}
}
