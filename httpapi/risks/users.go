package risks

// This file judges changes of SCRAM users. A login is known by its principal, which a certificate or a password of PLAIN
// can give too. So the messages do not claim that it depends on this password.

import (
	"strings"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/internal/lint"
)

const (
	// PasswordReplaced says that a user's old password stops working.
	PasswordReplaced Code = "PASSWORD_REPLACED"
	// PasswordDeleted says that a user loses the password of one mechanism, or of all.
	PasswordDeleted Code = "PASSWORD_DELETED"
	// UserNamedLikePrincipal says that the name of a new user begins with "User:".
	UserNamedLikePrincipal Code = "USER_NAMED_LIKE_PRINCIPAL"
	// PrivilegedUser says that the password of a super user, or of a user with CLUSTER_ACTION, stops working.
	PrivilegedUser Code = "PRIVILEGED_USER"
	// OtherUsersMayBeLost says that a deletion can make a restarted broker forget other users (KAFKA-20774).
	OtherUsersMayBeLost Code = "OTHER_USERS_MAY_BE_LOST"
)

// A UserChange sets or deletes passwords of one SCRAM user.
type UserChange struct {
	Name string
	// Creates says that the user is new. Replaces and Deletes say what happens to a stored password.
	Creates, Replaces, Deletes bool
	// NoTransactions says that metadata.version is too old for the transaction that shields the brokers from a deletion.
	NoTransactions bool
	// Before is the metadata without the change. Only the rules that need Security read it.
	Before *image.Image
	// Security is nil if it is unknown.
	Security *Security
}

// Risks returns who can no longer log in, and whether the name is a slip.
func (c UserChange) Risks() (found []Risk) {
	if name, isPrincipal := strings.CutPrefix(c.Name, "User:"); isPrincipal && c.Creates {
		found = append(found, danger(UserNamedLikePrincipal,
			"this user has the principal %q, so the ACLs of %q do not apply to it; you probably mean the name %q", c.principal(), c.Name, name))
	}
	if c.Creates && lint.HasInvisibleCharacter(c.Name) {
		found = append(found, warning(AmbiguousName, "the name %.200q has an invisible character, which clients must send too", c.Name))
	}

	if c.Creates && lint.IsQuoted(c.Name) {
		found = append(found, warning(AmbiguousName, "%s", lint.QuotesAreLiteral(c.Name)))
	}
	if c.Deletes && c.NoTransactions {
		found = append(found, warning(OtherUsersMayBeLost, "after this deletion, a restarted broker can forget other users too "+
			"(KAFKA-20774); YAKt prevents that from metadata.version 3.6-IV1 on, so raise it first"))
	}

	const lockedOut = "clients, brokers and controllers that use %s are locked out at their next login"
	switch {
	case c.Deletes:
		found = append(found, danger(PasswordDeleted, lockedOut, "it"))
	case c.Replaces:
		found = append(found, danger(PasswordReplaced, lockedOut, "the old password"))
	default:
		return found
	}
	if c.Security != nil {
		found = append(found, c.lockouts()...)
	}
	return found
}

func (c UserChange) principal() string { return "User:" + c.Name }

// lockouts says who is known to log in as the user.
func (c UserChange) lockouts() (found []Risk) {
	s := c.Security
	principal := c.principal()
	isUser := func(login access.Caller) bool { return login.Principal == principal }
	if isUser(s.Caller) {
		found = append(found, warning(CallerLockedOut, "this is your own user; if you log in with its present password, your next request fails"))
	}

	// A broker may log in at other brokers as another user than here. Only its privileges give that user away.
	brokers := s.Logins.brokersByPrincipal(isUser)[principal]
	switch {
	case len(brokers) > 0:
		found = append(found, warning(BrokersLockedOut, "this user is the login of %s; a broker with its present password works until "+
			"it reconnects, as after a failover, so move the brokers to another user first", brokersInBrief(brokers)))
	case s.showsSuperUser(principal):
		found = append(found, warning(PrivilegedUser, "this is a super user; check that no broker uses it, and that an administrator can still log in"))
	case c.isGrantedClusterAction():
		found = append(found, warning(PrivilegedUser, "an ACL grants this user CLUSTER_ACTION; check that no broker uses it"))
	}

	switch {
	case !s.SeesSettings:
		found = append(found, hiddenLogins)
	case s.Logins.BrokerClient == principal:
		found = append(found, warning(ControllersLockedOut, "the controllers query the brokers as this user; %s", withoutBrokerQueries))
	}
	return append(found, s.unknownLogins(c.Before)...)
}

// isGrantedClusterAction reports whether an ACL names the user for the permission of brokers, from whichever host.
func (c UserChange) isGrantedClusterAction() bool {
	principal := c.principal()
	for acl := range c.Before.MatchingACLs(int8(access.ClusterType), access.Cluster.Name) {
		op := access.Operation(acl.Operation)
		if acl.Principal == principal && !denies(acl) && (op == access.ClusterAction || op == access.All) {
			return true
		}
	}
	return false
}
