package brokerclient

// This file decides which listeners of a broker get the requests, and with which credentials.
//
// With a client properties file, that is only the configured listener. Otherwise it is any PLAINTEXT listener, or an SSL listener
// with the node's own certificate and trust store. A certificate is no secret, since each handshake shows it. A password is one,
// so a listener with SASL always needs the file.

import (
	"fmt"
	"slices"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/security"
	"yakt/controller/image"
	"yakt/records"
)

// tlsOnly is the security protocol with TLS, and without SASL.
const tlsOnly = "SSL"

// A Route is a set of a broker's listeners at which the controller has the same principal. It is the name of one listener with
// the node's own certificate, or defaultRoute.
type Route string

// defaultRoute has the configured listener, or else all PLAINTEXT listeners.
const defaultRoute Route = ""

// UseOwnTLS lets a client without a properties file connect to SSL listeners, with the stores of a node. Stores that cannot be
// loaded only matter for a broker that has no other listener, so they do not keep the node from starting.
func (bc *Client) UseOwnTLS(node *security.Node) {
	if !bc.hasConfigFile {
		bc.ownTLS, bc.ownTLSErr = node.OwnTLS()
	}
}

// mayConnect reports whether the settings allow any connection to a listener, even one without credentials.
func (bc *Client) mayConnect(e records.Endpoint) bool { return !slices.Contains(bc.ignored, e.Name) }

// routeOf returns the route to which a listener belongs. allowed is false if the settings allow no requests there, and with
// them no credentials.
func (bc *Client) routeOf(e records.Endpoint) (route Route, allowed bool) {
	switch protocol := ProtocolOf(e); {
	case !bc.mayConnect(e), bc.listener != "" && e.Name != bc.listener:
		return defaultRoute, false
	case protocol == bc.protocol:
		return defaultRoute, true
	default:
		return Route(e.Name), protocol == tlsOnly && bc.ownTLS != nil
	}
}

// dialerFor returns the dialer with the credentials for a listener. It is the zero value if that listener must get none.
func (bc *Client) dialerFor(e records.Endpoint) dialer.Dialer {
	switch route, allowed := bc.routeOf(e); {
	case !allowed:
		return dialer.Dialer{}
	case route == defaultRoute:
		return bc.dialer
	}
	return dialer.Dialer{TLS: bc.ownTLS}
}

// Routes returns the routes to a broker. Queries take only the first, because another may have other permissions than were checked.
func (bc *Client) Routes(b *image.Broker) (routes []Route) {
	for _, e := range b.EndPoints {
		if route, allowed := bc.routeOf(e); allowed && !slices.Contains(routes, route) && len(routes) < maxListeners {
			routes = append(routes, route)
		}
	}

	moveToFront := func(route Route) {
		if i := slices.Index(routes, route); i > 0 {
			routes = slices.Insert(slices.Delete(routes, i, i+1), 0, route)
		}
	}
	moveToFront(defaultRoute)
	if preferred, isSet := bc.preferred.Load(b.ID); isSet {
		moveToFront(preferred.(Route))
	}
	return routes
}

// Prefer makes a route the first one to a broker, also after the broker's restart.
func (bc *Client) Prefer(broker int32, route Route) { bc.preferred.Store(broker, route) }

// addressesOn returns the addresses of the listeners on a route.
func (bc *Client) addressesOn(b *image.Broker, wanted Route) []address {
	return addressesOf(bc.Cluster.Image(), b, func(e records.Endpoint) bool {
		route, allowed := bc.routeOf(e)
		return allowed && route == wanted
	})
}

// CanAsk returns an error if a broker has no listener that the settings allow.
func (bc *Client) CanAsk(b *image.Broker) error {
	isAllowed := func(e records.Endpoint) bool {
		_, allowed := bc.routeOf(e)
		return allowed
	}
	if slices.ContainsFunc(b.EndPoints, isAllowed) {
		return nil
	}

	protocols := bc.protocol
	if bc.ownTLS != nil {
		protocols += " or " + tlsOnly
	}
	var err error
	if bc.listener == "" {
		err = fmt.Errorf("it has no %s listener; set %s and %s", protocols, config.BrokerClientListenerKey, config.BrokerClientConfigKey)
	} else {
		err = fmt.Errorf("it has no listener %s with the protocol %s; correct %s, or %s in the file named by %s",
			bc.listener, protocols, config.BrokerClientListenerKey, dialer.ProtocolKey, config.BrokerClientConfigKey)
	}
	if bc.ownTLSErr != nil {
		return fmt.Errorf("%w. An SSL listener needs neither, but this controller cannot load its own stores: %w", err, bc.ownTLSErr)
	}
	return err
}
