package security

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/config"
	"yakt/controller"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire/sasl"
)

// Users finds the users and delegation tokens of the cluster for SASL. It reads the image of this
// node, so that operators can log in while the quorum has no leader.
type Users struct {
	controller *controller.Controller
	tokenKey   image.Secret
	otherKey   image.Secret // another reading of tokenKey; empty: none
	// log is nil until the controller has started. Logins arrive earlier, because other controllers
	// need the port while the log opens.
	log      atomic.Pointer[raftlog.Log]
	fallback atomic.Pointer[image.Image] // see SetFallbackImage
}

// errUsersUnknown lets a client try again after a failed login, for example at another controller.
var errUsersUnknown = errors.New("this node may lack the newest users; /readyz has the reason")

// User implements sasl.Credentials.
func (u *Users) User(_ context.Context, mechanism, name string) (sasl.Credential, bool, error) {
	img, err := u.image()
	c, found := img.ScramCredential(name, config.ScramMechanism(mechanism))
	if !found {
		return sasl.Credential{}, false, err
	}
	return sasl.Credential{
		Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey, Iterations: int(c.Iterations),
	}, true, err
}

// Token implements sasl.Credentials.
func (u *Users) Token(_ context.Context, id string) (sasl.Token, bool, error) {
	img, err := u.image()
	t, found := img.DelegationToken(id)
	if !found || len(u.tokenKey) == 0 {
		return sasl.Token{}, false, err
	}
	token := sasl.Token{
		Owner:   t.Owner,
		HMAC:    image.TokenHMAC(u.tokenKey, id),
		Expires: time.UnixMilli(image.TokenExpiry(t)),
	}
	if len(u.otherKey) > 0 {
		token.OtherHMAC = image.TokenHMAC(u.otherKey, id)
	}
	return token, true, err
}

// secret returns the random id of a controller's directory, which all nodes know. It is empty until
// this node knows it. Clients with the right to read it can also list the users.
func (u *Users) secret() []byte {
	voters := u.controller.Image().Voters()
	if voters == nil || len(voters.Voters) == 0 {
		return nil
	}
	first := slices.MinFunc(voters.Voters, func(a, b records.Voter) int { return cmp.Compare(a.ID, b.ID) })
	if first.DirectoryID == (records.UUID{}) {
		return nil
	}
	return first.DirectoryID[:]
}

// image returns the image of this node, and an error if it may lack the newest records. It reads
// the image last, because the node may catch up at any moment.
func (u *Users) image() (*image.Image, error) {
	if u.current() {
		return u.controller.Image(), nil
	}
	img := u.controller.Image()
	if old := u.fallback.Load(); old != nil {
		img = old
	}
	return img, errUsersUnknown
}

// Outdated reports whether this node has not replayed its log yet, or no longer receives it.
func (u *Users) Outdated() bool {
	log := u.log.Load()
	return log == nil || !log.Replayed() || !log.Member()
}

// current reports whether this node has the log and knows a leader.
func (u *Users) current() bool {
	if u.Outdated() {
		return false
	}
	leader, _ := u.controller.Leader()
	return leader >= 0
}

// hasPeers reports whether the quorum has other voters.
func (u *Users) hasPeers() bool {
	log := u.log.Load()
	return log != nil && len(log.Voters()) > 1
}

// SetController names the controller whose image has the users. Call it before a port is served.
func (u *Users) SetController(c *controller.Controller) { u.controller = c }

// SetLog reports that the controller has started on its log.
func (u *Users) SetLog(log *raftlog.Log) {
	u.log.Store(log)
	u.fallback.Store(nil)
}
