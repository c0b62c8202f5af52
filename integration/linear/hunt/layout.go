//go:build linux

package hunt

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/integration/harness"
)

// layout is one of the ways in which an operator may have set up a cluster.
type layout struct {
	security  security
	naming    naming
	discovery discovery
	route     route
	distance  distance
}

// security says how callers prove who they are to a controller.
type security string

const (
	noSecurity security = "plain"
	mutualTLS  security = "tls"
	// saslPlain lets the controllers log in to each other, so that a password can work one way.
	saslPlain security = "sasl"
	// saslOverTLS needs the most round trips to open a connection.
	saslOverTLS security = "sasl-tls"
)

func (s security) usesTLS() bool  { return s == mutualTLS || s == saslOverTLS }
func (s security) usesSASL() bool { return s == saslPlain || s == saslOverTLS }

// naming says how files and commands spell the address of a controller.
type naming string

const (
	byName    naming = "names"
	byAddress naming = "addresses"
	// byAlias lets each controller advertise its full name, while all lists have its short one.
	byAlias naming = "aliases"
)

// discovery says how the controllers find each other. See "Start a quorum" in docs/reference/configuration.md.
type discovery string

const (
	voterList        discovery = "voters"
	bootstrapServers discovery = "bootstrap"
	// joining starts one controller alone, and the others with -e.
	joining discovery = "join"
	// adding is like joining, but the others wait for `yakt quorum add`.
	adding discovery = "add"
)

// route says what is behind the address that a controller advertises.
type route string

const (
	direct   route = "direct"
	viaProxy route = "proxy"
)

// distance says how far the controllers are apart. Brokers and clients are always close to all of them.
type distance string

const (
	local      distance = "local"
	zones      distance = "zones"
	regions    distance = "regions"
	continents distance = "continents"
)

// conditions returns the links and disks of controllers at that distance.
func (d distance) conditions() harness.Conditions {
	switch d {
	case zones:
		return harness.Zones
	case regions:
		return harness.Regions
	case continents:
		c := harness.Regions
		c.Link.RoundTrip = 150 * time.Millisecond // the longest that YAKt supports
		return c
	}
	return harness.Conditions{}
}

// apacheLayouts are the only layouts for Apache's controllers, one for each distance.
var apacheLayouts = []layout{
	{saslPlain, byName, voterList, direct, local},
	{mutualTLS, byName, voterList, direct, zones},
	{mutualTLS, byName, voterList, direct, regions},
	{mutualTLS, byName, voterList, direct, continents},
}

// words returns the choices of the layout, as the flag -cluster spells them.
func (l layout) words() []string {
	return []string{string(l.security), string(l.naming), string(l.discovery), string(l.route), string(l.distance)}
}

func (l layout) String() string { return strings.Join(l.words(), ",") }

// addsByAddress reports whether the operator has given `yakt quorum add` the IP addresses of nodes
// that advertise names.
func (l layout) addsByAddress() bool { return l.naming == byAlias && l.discovery == adding }

// suits reports whether a kind of fault can happen in this layout, and means there what its traits say.
func (l layout) suits(k *kind) bool {
	usesNames := l.naming != byAddress
	switch {
	case k.release != "":
		return l.distance == local || l.distance == zones // Earlier releases assume a fast network.
	case k.is(blinds):
		return usesNames
	case k.is(renumbers):
		return usesNames && !l.addsByAddress()
	case k.is(needsPasswords):
		return l.security == saslPlain
	case k.is(needsProxy):
		return l.route == viaProxy
	}
	return true
}

func allLayouts() []layout {
	var all []layout
	for _, s := range []security{noSecurity, mutualTLS, saslPlain, saslOverTLS} {
		for _, n := range []naming{byName, byAddress, byAlias} {
			for _, d := range []discovery{voterList, bootstrapServers, joining, adding} {
				for _, far := range []distance{local, zones, regions, continents} {
					all = append(all, layout{s, n, d, direct, far}, layout{s, n, d, viaProxy, far})
				}
			}
		}
	}
	lacksTLS := func(l layout) bool { return l.distance.conditions().TLS && !l.security.usesTLS() }
	return slices.DeleteFunc(all, lacksTLS)
}

// selectLayouts returns the layouts that a list such as "tls,sasl,aliases" allows. Words for the same
// choice are alternatives, and a choice without a word stays free.
func selectLayouts(filter string) ([]layout, error) {
	all := allLayouts()
	if filter == "" {
		return all, nil
	}

	allowed := map[int][]string{} // by the position of the choice in words
	for word := range strings.SplitSeq(filter, ",") {
		i := slices.IndexFunc(all, func(l layout) bool { return slices.Contains(l.words(), word) })
		if i < 0 {
			return nil, fmt.Errorf("no cluster is set up with %q; `go doc ./integration/linear/hunt` lists the choices", word)
		}
		choice := slices.Index(all[i].words(), word)
		allowed[choice] = append(allowed[choice], word)
	}

	for choice, words := range allowed {
		all = slices.DeleteFunc(all, func(l layout) bool { return !slices.Contains(words, l.words()[choice]) })
	}
	return all, nil
}
