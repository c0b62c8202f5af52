package security

// This file applies the rule of controllers.go to this node's own credential. Controllers have the same settings, so a
// node that would refuse itself could be in no quorum. It then does not start, and an upgrade ends at its first node.

import (
	"errors"
	"fmt"

	"yakt/cmd/internal/config"
)

// plainRemedy is the way for controllers that cannot be told from brokers by their certificates.
const plainRemedy = "give the controllers a PLAIN user, and set " + controllerMechanismKey + "=PLAIN (see docs/operate/security.md)"

// CheckControllers returns an error if the controllers that the settings name could not recognize each other.
func (n *Node) CheckControllers() error {
	if !n.settings.ListsOtherControllers() {
		return nil
	}
	return n.CheckAsVoter()
}

// CheckAsVoter returns an error if no controller with this node's settings would take this node for one.
func (n *Node) CheckAsVoter() error {
	return n.settings.Mask(n.checkOwnAuthorization())
}

func (l *Listener) checkOwnAuthorization() error {
	switch {
	case !l.Authenticates():
		return nil
	case l.login != nil:
		if l.isAuthorized(credential{principal: "User:" + l.User()}) {
			return nil
		}
		return notSuperUserError("User:" + l.User())
	case !l.checksCertificates():
		return errors.New("the controllers cannot authenticate each other; either use SASL_SSL with ssl.truststore.location and " +
			config.ControllersKey + ", or " + plainRemedy)
	}

	own, err := l.TLS.Self()
	switch {
	case err != nil:
		return fmt.Errorf("the controllers cannot authenticate each other, because this node's certificate has no principal: %w", err)
	case l.isListed(own):
		return nil
	case l.SASL != nil:
		return fmt.Errorf("the controllers cannot authenticate each other, because a certificate is no login on a listener with SASL. "+
			"If only controllers have such certificates, list the principals of all of them: %s=%s;… "+
			"If brokers may share them, %s", config.ControllersKey, own, plainRemedy)
	case !l.isAuthorized(credential{principal: own}):
		return notSuperUserError(own)
	}
	return nil
}

func notSuperUserError(principal string) error {
	return fmt.Errorf("this node's principal %s is no super user, so it does not count as a controller; "+
		"add the principals of all controllers to super.users, or list them: %s=%[1]s;…", principal, config.ControllersKey)
}

// CheckOwnCredential returns an error if a controller with this node's settings would refuse this node's password or
// certificate as invalid.
func (l *Listener) CheckOwnCredential() error {
	if l.login != nil && !l.acceptsOwnLogin {
		return fmt.Errorf("in its sasl.jaas.config, password differs from user_%s; set both to the same value", l.User())
	}
	if l.TLS == nil {
		return nil
	}

	provesByCertificate := l.login == nil && l.TLS.Authenticates()
	if provesByCertificate || l.TLS.DemandsCertificates() {
		return l.TLS.CheckAsClient()
	}
	return nil
}
