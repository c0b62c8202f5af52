package security

// SCRAM users and delegation tokens are stored in the metadata log. This file looks them up for SASL, in the rights of
// rights.go. A node that is starting or has no leader may have missed changes. Its answers are then provisional, and
// come with an error that says so (docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access).

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/config"
	"yakt/controller/image"
	"yakt/records"
	"yakt/wire/sasl"
)

// Controller is what Users needs of a *controller.Controller. Most commands import this package, and with the concrete
// type here, Go would compile the generic types inside the controller and its log again for each of them.
type Controller interface {
	Image() *image.Image
	Leader() (id, epoch int32)
}

// Log is what Users needs of a *raftlog.Log.
type Log interface {
	Replayed() bool
	Member() bool
	Voters() []records.Voter
}

// Users finds the users and delegation tokens of the cluster for SASL. It reads the image of this
// node, so that operators can log in while the quorum has no leader.
type Users struct {
	// controller has the image, which is this node's copy of the metadata. SetController sets it before any login.
	controller Controller
	// tokenKey is delegation.token.secret.key, from which the secret of each token is derived. Without it, no token
	// is valid.
	tokenKey image.Secret
	// log is nil until the controller has started. Logins arrive earlier, because other controllers
	// need the port while the log opens.
	log atomic.Pointer[Log]
	// stored is nil until the entries of the log can be read.
	stored atomic.Pointer[storedRights]
	// fallback has the users for the time before the controller has started, as during a migration. It may be nil.
	fallback atomic.Pointer[image.Image]
}

// errUsersUnknown marks an answer as provisional. After a failed login, the client then gets no refusal, and can try
// again, for example at another controller.
var errUsersUnknown = errors.New("this node's metadata may be stale, and missing new SCRAM users; /readyz has the reason")

// SetController names the controller whose image has the users. Call it before a port is served.
func (u *Users) SetController(c Controller) { u.controller = c }

// SetFallbackImage sets the image with the users for the time before the controller has one.
func (u *Users) SetFallbackImage(img *image.Image) { u.fallback.Store(img) }

// SetLog reports that the controller has started on its log. Its image replaces the fallback from then on.
func (u *Users) SetLog(log Log) {
	u.log.Store(&log)
	u.fallback.Store(nil)
}

// startedLog returns the log, or nil until the controller has started.
func (u *Users) startedLog() Log {
	if log := u.log.Load(); log != nil {
		return *log
	}
	return nil
}

// User returns the SCRAM credential of a user, and whether there is one. An error means that either answer may be
// outdated. It implements sasl.Credentials.
func (u *Users) User(_ context.Context, mechanism, name string) (sasl.Credential, bool, error) {
	img, outdatedErr := u.rights()
	stored, found := img.ScramCredential(name, config.ScramMechanism(mechanism))
	if !found {
		return sasl.Credential{}, false, outdatedErr
	}

	scram := sasl.Credential{
		Salt:       stored.Salt,
		StoredKey:  stored.StoredKey,
		ServerKey:  stored.ServerKey,
		Iterations: int(stored.Iterations),
	}
	return scram, true, outdatedErr
}

// Token returns the delegation token with an id, and whether there is one. An error means that either answer may be
// outdated. It implements sasl.Credentials.
func (u *Users) Token(_ context.Context, id string) (sasl.Token, bool, error) {
	img, outdatedErr := u.rights()
	stored, found := img.DelegationToken(id)
	if !found || len(u.tokenKey) == 0 {
		return sasl.Token{}, false, outdatedErr
	}

	token := sasl.Token{
		Owner:   stored.Owner,
		HMAC:    image.TokenHMAC(u.tokenKey, id),
		Expires: time.UnixMilli(image.TokenExpiry(stored)),
	}
	return token, true, outdatedErr
}

// saltSecret returns the key from which SCRAM makes up the salts of unknown users. All nodes need the same one, or a
// client could compare their answers to find out which users exist.
//
// It is the directory id of the voter with the lowest node id, which is random and known to all nodes. It is empty
// until this node knows it. Clients with the right to read that id can list the users anyway.
func (u *Users) saltSecret() []byte {
	voters := u.controller.Image().Voters()
	if voters == nil || len(voters.Voters) == 0 {
		return nil
	}

	first := slices.MinFunc(voters.Voters, func(a, b records.Voter) int { return cmp.Compare(a.ID, b.ID) })
	if first.DirectoryID == (records.UUID{}) {
		return nil // Anybody could guess this one.
	}
	return first.DirectoryID[:]
}

// Outdated reports whether this node has not replayed its log yet, or no longer receives it.
func (u *Users) Outdated() bool {
	log := u.startedLog()
	return log == nil || !log.Replayed() || !log.Member()
}

// isCurrent reports whether this node has replayed its log, is a member, and knows a leader.
func (u *Users) isCurrent() bool {
	if u.Outdated() {
		return false
	}
	leader, _ := u.controller.Leader()
	return leader >= 0
}

// hasPeers reports whether the quorum has other voters.
func (u *Users) hasPeers() bool {
	log := u.startedLog()
	return log != nil && len(log.Voters()) > 1
}
