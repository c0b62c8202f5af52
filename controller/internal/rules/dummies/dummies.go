// Package dummies tells the kinds of brokers apart. A real broker has a process. A dummy has none: either it was registered
// over HTTP with any address, or it is hosted, which means that --dummy-brokers has given it a controller's address.
// The controllers answer clients in the place of the dummies at their addresses, so that tests need no JVM. placement.go
// chooses those addresses, and catchup.go simulates replication.
package dummies

import (
	"net/netip"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

// HostedFeature marks the registration of a hosted dummy. Brokers, Apache's controller and earlier releases ignore a feature
// that they do not know.
const HostedFeature = "yakt.hosted.dummy"

// HostFeature marks the registration of a controller that can serve the clients of dummies as a standby.
const HostFeature = "yakt.dummy.host"

// NoMessages is the reason that a client gets when it asks a dummy for the work of a real broker.
const NoMessages = "This is a dummy broker, which YAKt simulates for tests. It stores no messages and runs no groups or transactions; " +
	"start a real broker for that."

// IsHosted reports whether a broker is a dummy of --dummy-brokers.
func IsHosted(b *image.Broker) bool {
	isMark := func(f records.FeatureRange) bool { return f.Name == HostedFeature }
	return b.Manual() && slices.ContainsFunc(b.Features, isMark)
}

// FirstReal returns the real broker with the lowest id, fenced or not. It returns false if there is none.
func FirstReal(img *image.Image) (*image.Broker, bool) {
	for b := range img.Brokers() {
		if !b.Manual() {
			return b, true
		}
	}
	return nil, false
}

// IsTestCluster reports whether there are hosted dummies, and no real broker.
func IsTestCluster(img *image.Image) bool {
	anyHosted := false
	for b := range img.Brokers() {
		if !b.Manual() {
			return false
		}
		anyHosted = anyHosted || IsHosted(b)
	}
	return anyHosted
}

// CanHost reports whether a controller has registered with HostFeature.
func CanHost(img *image.Image, controller int32) bool {
	registration, registered := img.Controller(controller)
	return registered && slices.ContainsFunc(registration.Features, func(f records.FeatureRange) bool { return f.Name == HostFeature })
}

// Place is a controller as one client sees it.
type Place struct {
	// Endpoints are those that the controller advertises.
	Endpoints []records.VoterEndpoint
	// Client is the IP address of the client.
	Client string
}

// has reports whether a broker is a dummy that is hosted by the controllers, or whose address leads the client to this one. A real
// broker never counts: if it has advertised the controller's address by mistake, clients must find that out.
func (p Place) has(b *image.Broker) bool {
	if !b.Manual() {
		return false
	}
	if IsHosted(b) {
		return true // It moves between the controllers, and the client may still know an earlier address.
	}

	for _, ofDummy := range b.EndPoints {
		// A client on the controller's machine may call it localhost, whatever name it advertises.
		isLocal := IsLoopback(ofDummy.Host) && IsLoopback(p.Client)
		for _, own := range p.Endpoints {
			if own.Port == ofDummy.Port && (isLocal || strings.EqualFold(own.Host, ofDummy.Host)) {
				return true
			}
		}
	}
	return false
}

// HasID is Has for the broker with an id, which need not be registered.
func (p Place) HasID(img *image.Image, id int32) bool {
	b, registered := img.Broker(id)
	return registered && p.has(b)
}

// Coordinator returns the dummy that clients are told of as the coordinator of all groups and transactions. Only a cluster
// without real brokers has one. Its clients would otherwise wait for an internal topic that nobody creates.
func (p Place) Coordinator(img *image.Image) (*image.Broker, bool) {
	if _, hasReal := FirstReal(img); hasReal {
		return nil, false
	}

	for b := range img.Brokers() {
		if !b.Fenced && p.has(b) {
			return b, true
		}
	}
	return nil, false
}

// IsLoopback reports whether a host name or an IP address stands for the machine of whoever uses it.
func IsLoopback(host string) bool {
	// Each Metadata request asks this for each broker, and ParseAddr would allocate an error for each host name.
	address := strings.Trim(host, "[]")
	if !strings.HasPrefix(address, "127.") && !strings.Contains(address, ":") {
		return strings.EqualFold(host, "localhost")
	}

	ip, err := netip.ParseAddr(address)
	return err == nil && ip.IsLoopback()
}
