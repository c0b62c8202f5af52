package health

// This file checks the certificates and passwords of the controllers, and the certificates of the brokers. Such a fault may do
// no harm at first, because open connections last. The cluster then breaks bit by bit, as nodes reconnect or restart.

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// expiryWarningPeriod is how long before its expiry a certificate gets a warning. docs/monitoring/alerts.yml has the
// same limit.
const expiryWarningPeriod = 7 * 24 * time.Hour

var credentialRefusedCheck = definition{
	code: "CREDENTIAL_REFUSED", severity: Warning, except: exception{Note, "while all other voters accept the credential"},
	meaning: `A controller connects to its peers with a credential that its own configuration rejects, such as a server-only
		certificate or an unlisted password.`,
	action: `Correct the key store or {sasl.jaas.config}. Do not restart more controllers with this configuration, because none
		of them could be elected.`,
}

// checkCredentialRefused finds controllers that call the others with a credential that their own settings refuse,
// such as a certificate for servers only. If all were restarted with those settings, none could be elected.
// It is only a note while all other voters accept the credential, since their settings may differ.
func (c *cluster) checkCredentialRefused(checks *checkList) {
	var found finding
	allAccept := true
	for id, node := range c.reports() {
		if node.Credential == "" {
			continue
		}
		found.addNode(kindController, id, node.Credential)

		callsFail := len(node.Uncalled) > 0
		votersAreMissing := node.NamedVoters > len(c.facts.Members)
		if callsFail || votersAreMissing {
			allAccept = false
		}
	}

	summary := found.subjectWith("connects", "connect") + " to other controllers with a credential that the node's own listener " +
		"would reject."
	checks.add(credentialRefusedCheck.exceptIf(allAccept), found, summary, found.remedyForAll(FixCredential))
}

var certificateNotLoadedCheck = definition{
	code: "CERTIFICATE_NOT_LOADED", severity: Warning,
	meaning: `A controller rejected a changed key store or trust store, and keeps its previous certificates. A restart would
		load the changed files, so {can-stop} also answers unknown for that controller.`,
	action: `Correct the files, unless the reported reason asks for a restart.`,
}

// checkCertificateNotLoaded warns of controllers that refuse a changed key store or trust store. Such a node keeps
// its previous certificates, but a restart would load the files as they are, and could lock the node out of the quorum.
func (c *cluster) checkCertificateNotLoaded(checks *checkList, concerns func(controller int32) bool) {
	var found finding
	for id, node := range c.reports() {
		if node.Reload != "" && concerns(id) {
			found.addNode(kindController, id, node.Reload)
		}
	}

	summary := found.subjectWith("has", "have") + " rejected a changed key store or trust store. Correct it before a restart, " +
		"which would load the rejected file."
	checks.add(certificateNotLoadedCheck, found, summary, found.remedyForAll(FixCredential))
}

var certificateExpiredCheck = definition{
	code: "CERTIFICATE_EXPIRED", severity: Failure,
	meaning: `The certificate of a broker or controller, or an intermediate CA in its chain, has expired. Only new
		connections fail, so the cluster degrades as nodes reconnect.`,
	action: `[Renew the certificate](operate/security.md#certificate-rotation).`,
}

func (c *cluster) checkCertificateExpired(checks *checkList) {
	var controllers finding

	// These members could not even be asked, because the TLS handshake failed.
	for _, m := range c.facts.Members {
		if m.Expired {
			controllers.addNode(kindController, m.ID, m.Silence)
		}
	}
	c.addCertificates(&controllers, c.hasExpired)

	for _, found := range []finding{controllers, c.findBrokerCertificates(c.hasExpired)} {
		summary := found.subjectWith("has", "have") + " an expired certificate, so new connections fail."
		checks.add(certificateExpiredCheck, found, summary, renewal(found))
	}
}

var certificateExpiringCheck = definition{
	code: "CERTIFICATE_EXPIRING", severity: Warning,
	meaning: `The certificate of a broker or controller, or a CA in its chain, expires within a week.

		The active controller reads each broker's certificates with a TLS handshake on every TLS listener that it can reach: after
		the broker's start, then hourly, and every minute in the last week. It is anonymous except on the listeners
		[that get its credentials](reference/access-control.md#credentials-for-the-brokers), so others that require a client certificate
		log it as a failed login.`,
	action: `[Renew it](operate/security.md#certificate-rotation).`,
}

func (c *cluster) checkCertificateExpiring(checks *checkList) {
	expiresSoon := func(expiry time.Time) bool {
		return !c.hasExpired(expiry) && expiry.Sub(c.facts.Time) < expiryWarningPeriod
	}
	var controllers finding
	c.addCertificates(&controllers, expiresSoon)

	for _, found := range []finding{controllers, c.findBrokerCertificates(expiresSoon)} {
		summary := found.subjectWith("has", "have") + " a certificate that expires within a week."
		checks.add(certificateExpiringCheck, found, summary, renewal(found))
	}
}

// renewal returns the remedy for the certificates of some controllers, or of some brokers.
func renewal(found finding) remedy {
	fix := found.remedyForAll(RenewCertificate)
	if found.total > 0 && found.objects[0].Kind == kindBroker {
		fix.ownSentences = map[Action]string{
			RenewCertificate: "Renew the certificate of NODES, or the CA in its chain that expires first, and load it with " +
				"`yakt brokers reload-tls ID`, or by a restart if it has expired.",
		}
	}
	return fix
}

// findBrokerCertificates returns each listener of a broker whose time of expiry meets a condition.
func (c *cluster) findBrokerCertificates(condition func(expiry time.Time) bool) (found finding) {
	for _, id := range slices.Sorted(maps.Keys(c.active.BrokerCertificates)) {
		expiries := c.active.BrokerCertificates[id]
		for _, listener := range slices.Sorted(maps.Keys(expiries)) {
			if condition(expiries[listener]) {
				found.addNode(kindBroker, id, describeExpiry(listener, expiries[listener]))
			}
		}
	}
	return found
}

// addCertificates adds to a finding each listener of a controller whose time of expiry meets a condition.
func (c *cluster) addCertificates(found *finding, condition func(expiry time.Time) bool) {
	for id, node := range c.reports() {
		for _, listener := range slices.Sorted(maps.Keys(node.Certificates)) {
			expiry := node.Certificates[listener]
			if condition(expiry) {
				found.addNode(kindController, id, describeExpiry(listener, expiry))
			}
		}
	}
}

func describeExpiry(listener string, expiry time.Time) string {
	return fmt.Sprintf("listener %.200s, whose certificate or one of its CAs is valid until %s", listener, timeText(expiry))
}

// hasExpired reports whether a time of expiry had passed when the facts were collected.
func (c *cluster) hasExpired(expiry time.Time) bool { return c.facts.Time.After(expiry) }

// hasExpiredCertificate reports whether the handshake with a member, or its own report, shows an expired certificate.
func (c *cluster) hasExpiredCertificate(m Member) bool {
	if m.Expired {
		return true
	}
	if m.Node == nil {
		return false
	}

	for _, expiry := range m.Node.Certificates {
		if c.hasExpired(expiry) {
			return true
		}
	}
	return false
}
