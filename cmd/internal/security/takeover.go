package security

import (
	"yakt/controller/image"
	"yakt/wire/sasl"
)

// LoginAtApache returns the credentials with which Apache's controller would authenticate at the
// others, or nil if it needs none or the settings lack them.
func (n *Node) LoginAtApache() *Login {
	if n.login != nil {
		return NewLogin(n.login.kafkas())
	}
	mechanism := n.settings.Properties["sasl.mechanism.controller.protocol"]
	keys := ofMechanism(mechanism, n.settings.OfListener(n.ListenerName))
	keys["sasl.mechanism"] = mechanism
	login, err := sasl.NewLogin(keys)
	if n.SASL == nil || err != nil { // the refusal of the other controller then names the cause
		return nil
	}
	return NewLogin(login)
}

// AddAddresses names further controllers than the settings do. Call it before a port is served.
func (n *Node) AddAddresses(more func() []string) { n.moreAddresses = more }

// SetStandIn sets the image with the users for the time before the controller has one.
func (u *Users) SetStandIn(img *image.Image) { u.standIn.Store(img) }
