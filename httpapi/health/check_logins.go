package health

// This file checks whether brokers can log in at the controllers.
//
// An open connection outlives its password and its certificate. So a broker with an outdated one works until it or the
// active controller restarts, and is then locked out. A login that fails names no broker id. It counts as that of a
// broker only if more than the host fits, so that a client with a wrong password raises no warning.

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"yakt/controller/image"
)

// loginFindings has what all controllers together know about logins.
type loginFindings struct {
	// ofBroker has the latest successful login of each broker that a controller has seen.
	ofBroker map[int32]BrokerLogin
	// lockedOut has the registered brokers whose logins fail.
	lockedOut map[int32]reportedFailure
	// suspected has the brokers that fit a failure which another process on their host would explain as well.
	suspected map[int32]reportedFailure
	// ofUnknownBrokers has the failures that come from a broker, but fit no registered one that is in trouble.
	ofUnknownBrokers []reportedFailure
	// ofClients has all other failures.
	ofClients []reportedFailure
}

// reportedFailure is a series of failed logins, with the controller that has refused them.
type reportedFailure struct {
	FailedLogin
	controller int32
}

// checkRefusals runs the checks of whether the controllers keep refusing a broker or a client.
func (c *cluster) checkRefusals(checks *checkList) {
	c.checkBrokerLoginsFail(checks)
	c.checkRefusedBrokers(checks)
	c.checkOnlyFetching(checks)
	c.checkBrokersCutOff(checks)
	c.checkOutdatedLogins(checks)
	c.checkClientLoginsFail(checks)
}

// describe says who has failed, where, when and why.
func (f reportedFailure) describe() string {
	as := ""
	if f.Principal != "" {
		as = " as " + f.Principal
	}
	return fmt.Sprintf("logins%s from %s fail at controller %d, last at %s: %s",
		as, f.Host, f.controller, timeText(f.Time), f.Reason)
}

// describeAsSuspicion is describe for a failure that need not be that of the broker beside which it stands.
func (f reportedFailure) describeAsSuspicion() string {
	return "the failing client is this broker, or another process on its host: " + f.describe()
}

// classifyLogins finds the brokers to which the failed logins belong. It needs the results of classifyBrokers.
func (c *cluster) classifyLogins() {
	c.logins = loginFindings{
		ofBroker:  c.latestBrokerLogins(),
		lockedOut: map[int32]reportedFailure{},
		suspected: map[int32]reportedFailure{},
	}

	for _, failure := range c.failedLogins() {
		if c.hasSucceededSince(failure.FailedLogin) {
			continue
		}

		fitsBroker := false
		for b := range c.img.Brokers() {
			if !c.mayBeLockedOutBy(b, failure.FailedLogin) {
				continue
			}

			fitsBroker = true
			if c.singlesOut(b, failure.FailedLogin) {
				c.logins.lockedOut[b.ID] = failure
			} else {
				c.logins.suspected[b.ID] = failure
			}
		}

		switch {
		case fitsBroker:
		case failure.KafkaNode:
			c.logins.ofUnknownBrokers = append(c.logins.ofUnknownBrokers, failure)
		default:
			c.logins.ofClients = append(c.logins.ofClients, failure)
		}
	}
}

// latestBrokerLogins joins the controllers' reports. After a failover, only the former leader knows the login of a
// broker that cannot reach the new one.
func (c *cluster) latestBrokerLogins() map[int32]BrokerLogin {
	latest := map[int32]BrokerLogin{}
	for _, node := range c.reports() {
		for id, login := range node.BrokerLogins {
			if login.Since.After(latest[id].Since) {
				latest[id] = login
			}
		}
	}

	// A broker that serves is connected to the active controller, whatever the clocks of the others say.
	for id, login := range c.active.BrokerLogins {
		if c.brokerConditions[id].Serves() {
			latest[id] = login
		}
	}
	return latest
}

// failedLogins returns the failures of all controllers, sorted by host. A client may try several controllers, so only
// the latest report of each source stays.
func (c *cluster) failedLogins() []reportedFailure {
	var all []reportedFailure
	for id, node := range c.reports() {
		for _, failure := range node.FailedLogins {
			all = append(all, reportedFailure{FailedLogin: failure, controller: id})
		}
	}

	slices.SortFunc(all, func(a, b reportedFailure) int {
		latestFirst := b.Time.Compare(a.Time)
		return cmp.Or(strings.Compare(a.source(), b.source()), latestFirst)
	})
	return slices.CompactFunc(all, func(a, b reportedFailure) bool { return a.source() == b.source() })
}

// source returns a text that is the same for the failures of one sender, at whichever controller.
func (f FailedLogin) source() string {
	text := fmt.Sprint(f.Host, " ", f.Principal, " ", f.KafkaNode, f.TLS)
	if f.Broker != nil {
		text += fmt.Sprint(" ", *f.Broker)
	}
	return text
}

// hasSucceededSince reports whether a broker that fits a failure has logged in after it. If the failures were those of
// another process on the same host, the next one brings them back.
func (c *cluster) hasSucceededSince(failure FailedLogin) bool {
	for id, login := range c.logins.ofBroker {
		if login.Host == failure.Host && login.Since.After(failure.Time) && c.resemblesBroker(id, failure) {
			return true
		}
	}
	return false
}

// mayBeLockedOutBy reports whether a failure fits a broker. One that serves with a valid login is not affected, even
// if another process on its host fails.
func (c *cluster) mayBeLockedOutBy(b *image.Broker, failure FailedLogin) bool {
	if b.Manual() || !c.resemblesBroker(b.ID, failure) {
		return false
	}

	inTrouble := c.notKnownToServe(b.ID) || c.logins.ofBroker[b.ID].Outdated != ""
	return inTrouble && (c.isAtHost(b, failure.Host) || failure.Broker != nil)
}

// singlesOut reports whether a failure that fits a broker has no other likely source. Only then may it replace the
// remedy for that broker, or an operator would change the password of one that only needs a start.
func (c *cluster) singlesOut(b *image.Broker, failure FailedLogin) bool {
	if failure.Broker != nil {
		return true
	}

	// Any program can fail at TLS or use the brokers' user, and a shutdown in order explains why a broker is gone.
	if !failure.KafkaNode || b.InControlledShutdown {
		return false
	}

	for other := range c.img.Brokers() {
		if other.ID != b.ID && c.isAtHost(other, failure.Host) {
			return false
		}
	}
	return true
}

// isAtHost reports whether a broker has last logged in from an IP address, or advertises it.
func (c *cluster) isAtHost(b *image.Broker, ip string) bool {
	return c.logins.ofBroker[b.ID].Host == ip || advertisesHost(b, ip)
}

// resemblesBroker reports whether a failed login could be that of a broker, apart from its host.
func (c *cluster) resemblesBroker(id int32, failure FailedLogin) bool {
	if failure.Broker != nil {
		return *failure.Broker == id
	}
	hasItsUser := failure.Principal != "" && failure.Principal == c.logins.ofBroker[id].Principal
	return failure.KafkaNode || failure.TLS || hasItsUser
}

// advertisesHost reports whether a listener of a broker has an IP address. The checks resolve no names.
func advertisesHost(b *image.Broker, ip string) bool {
	wanted, err := netip.ParseAddr(ip)
	if err != nil {
		return false
	}

	for _, endpoint := range b.EndPoints {
		advertised, _ := netip.ParseAddr(endpoint.Host) // A name gives the zero value, which equals no address.
		bothLocal := wanted.IsLoopback() && isLocalHost(endpoint.Host)
		if advertised == wanted || bothLocal {
			return true
		}
	}
	return false
}

var brokerLoginFailedCheck = definition{
	code: "BROKER_LOGIN_FAILED", severity: Warning,
	meaning: `A broker keeps failing to authenticate with a controller, because of its password, certificate, SASL mechanism or
		security protocol. The check [may identify only the host](reference/status.md#whose-login-has-failed). It clears after a
		successful login, or 20 seconds after the last failure.`,
	action: `[Correct the broker's settings](operate/security.md#change-the-brokers-password) for the controller listener, and restart it.`,
}

// checkBrokerLoginsFail warns of brokers that cannot log in, whether they have ever registered or not.
func (c *cluster) checkBrokerLoginsFail(checks *checkList) {
	var found finding
	for b := range c.img.Brokers() {
		if failure, lockedOut := c.logins.lockedOut[b.ID]; lockedOut {
			found.addNode(kindBroker, b.ID, failure.describe())
		}
	}
	summary := found.subjectWith("cannot", "cannot") + " log in at the controllers."
	fix := found.remedyForAll(FixLogin)
	anyIsLockedOut := found.total > 0

	for b := range c.img.Brokers() {
		failure, suspected := c.logins.suspected[b.ID]
		_, lockedOut := c.logins.lockedOut[b.ID]
		if suspected && !lockedOut {
			found.addNode(kindBroker, b.ID, failure.describeAsSuspicion())
			fix.add(FixLoginAtHost, noNode)
		}
	}
	if !anyIsLockedOut {
		summary = "A process on the host of " + nameAll(kindBroker, found.ids) + " cannot log in at the controllers."
	}

	for _, failure := range c.logins.ofUnknownBrokers {
		found.add("address", failure.Host, failure.describe())
		fix.add(FixLoginAtHost, noNode)
	}
	if len(found.ids) == 0 {
		summary = "A broker cannot log in at the controllers."
	}
	checks.add(brokerLoginFailedCheck, found, summary, fix)
}

var brokerLoginOutdatedCheck = definition{
	code: "BROKER_LOGIN_OUTDATED", severity: Note, except: exception{Warning, "if the user was deleted"},
	meaning: `Since a broker connected, its SCRAM password was reset, its user was deleted, or its certificate expired or lost
		its CA. If it cannot authenticate again, the next controller failover fences it.`,
	action: `Give the broker the current credential, and restart it. If you set the same password again, or the broker has
		reloaded its key store, nothing is wrong; the controller cannot see that until the broker reconnects.`,
}

// checkOutdatedLogins finds the brokers that are connected with a credential that has changed since. That is only a
// note, because the broker may have the new certificate, or the same password may have been set again. But no password
// works for a user that was deleted.
func (c *cluster) checkOutdatedLogins(checks *checkList) {
	var found finding
	userIsDeleted := false
	for b := range c.img.Brokers() {
		login := c.logins.ofBroker[b.ID]
		_, lockedOut := c.logins.lockedOut[b.ID]
		if login.Outdated == "" || b.Fenced || lockedOut {
			continue
		}

		found.addNode(kindBroker, b.ID, login.describeOutdated())
		userIsDeleted = userIsDeleted || login.UserDeleted
	}

	summary := found.subjectWith("is", "are") + " connected with a credential that has since changed or expired, " +
		"and may be unable to log in again."
	fix := found.remedyForAll(FixLogin).withHint("After a controller failover, the broker must authenticate again, " +
		"and is fenced if that fails.")
	checks.add(brokerLoginOutdatedCheck.exceptIf(userIsDeleted), found, summary, fix)
}

// describeOutdated says what has happened to the credential of a login.
func (l BrokerLogin) describeOutdated() string {
	return fmt.Sprintf("it logged in as %s, but since then: %s", l.Principal, l.Outdated)
}

var loginsFailingCheck = definition{
	code: "LOGINS_FAILING", severity: Note,
	meaning: `Logins or TLS handshakes from a host keep failing at a controller, but [no broker](#broker_login_failed) appears to
		be affected. HTTP logins are not covered. The note clears 20 seconds after the last failure.`,
	action: `Correct or stop the client, or block its host.`,
}

func (c *cluster) checkClientLoginsFail(checks *checkList) {
	var found finding
	for _, failure := range c.logins.ofClients {
		found.add("address", failure.Host, failure.describe())
	}

	summary := "Logins at the controllers keep failing."
	checks.add(loginsFailingCheck, found, summary, newRemedy(FixLoginAtHost, noNode))
}

var stopNeedsLoginCheck = definition{
	code: "STOP_NEEDS_LOGIN", severity: Warning,
	meaning: `A broker with {BROKER_LOGIN_OUTDATED} or {BROKER_LOGIN_FAILED} would have to authenticate again. This applies to the
		brokers that you stop, and to all running brokers if you stop the active controller.`,
	action: `Correct the broker's credentials, and restart it before you stop a controller. The controllers cannot see the
		corrected files, so confirm the fix with {yakt can-stop ID --credentials-fixed}.
		That flag covers only brokers that you stop.`,
}

// checkStopNeedsLogin warns if a stop forces a broker to log in again, and there is evidence that it cannot. That holds
// for the brokers that stop, and for all that run if the active controller stops. The answer is not no, because the
// operator may already have corrected the broker's files, which no controller can see.
func (c *cluster) checkStopNeedsLogin(checks *checkList, controllers, brokers []int32) {
	leaderStops := slices.Contains(controllers, c.facts.LeaderID)

	var found finding
	for b := range c.img.Brokers() {
		logsInAgain := slices.Contains(brokers, b.ID) || (leaderStops && !b.Fenced)
		if !logsInAgain {
			continue
		}
		if doubt := c.doubtAboutLogin(b); doubt != "" {
			found.addNode(kindBroker, b.ID, doubt)
		}
	}

	summary := found.subjectWith("may", "may") + " be unable to log in again."
	fix := found.remedyForAll(FixLogin)
	fix.hint = fillInFirst("After you have corrected the JAAS config or key store of NODES, "+
		"check that a restart is safe with `yakt can-stop ID --credentials-fixed`.", kindBroker, found.ids)
	checks.add(stopNeedsLoginCheck, found, summary, fix)
}

// doubtAboutLogin returns the evidence that a broker could not log in again, or "".
func (c *cluster) doubtAboutLogin(b *image.Broker) string {
	if failure, lockedOut := c.logins.lockedOut[b.ID]; lockedOut {
		return failure.describe()
	}
	login := c.logins.ofBroker[b.ID]
	if login.Outdated != "" && !b.Fenced {
		return login.describeOutdated()
	}
	if failure, suspected := c.logins.suspected[b.ID]; suspected {
		return failure.describeAsSuspicion()
	}

	// The active controller accepts this broker, but another one may not, as while their users of PLAIN differ.
	for _, failure := range c.logins.ofUnknownBrokers {
		if failure.Host == login.Host && failure.Principal == login.Principal {
			return failure.describeAsSuspicion()
		}
	}
	return ""
}
