package node

// This file has what a node says about its settings for the health checks, and about the brokers that those shut out.

import (
	"slices"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/version"
	"yakt/controller/access"
	"yakt/httpapi"
)

// ownVersion names the build of this program.
var ownVersion = version.Current().Short()

// addSettings adds the settings that the health checks compare.
func (n *Node) addSettings(facts *httpapi.NodeFacts) {
	facts.Version = ownVersion

	// An old image would show differences that have long been mended.
	if !n.log.Replayed() {
		return
	}
	img := n.controller.Image()
	facts.Settings = n.settings.Common(img)
	for _, override := range n.settings.Overridden(img) {
		facts.Overridden = append(facts.Overridden, httpapi.OverrideFacts(override))
	}
}

// onlyFetching returns the brokers from which only fetches arrive, each with the address that it was told.
func (n *Node) onlyFetching() []httpapi.FetcherFacts {
	var all []httpapi.FetcherFacts
	for _, fetcher := range n.refusals.OnlyFetching() {
		advertised := n.settings.Advertise
		for _, listener := range n.settings.OtherListeners {
			if listener.ListenerName == fetcher.Listener {
				advertised = listener.Advertise
			}
		}
		host, port, _ := config.SplitAddr(advertised) // The start has checked the address.
		all = append(all, httpapi.FetcherFacts{ID: fetcher.ID, Host: fetcher.Host, AdvertisedHost: host, AdvertisedPort: port})
	}
	return all
}

// visibleFacts returns this node's report for a caller. The request only needs Describe on the cluster, and must be no way
// around the permissions for configs and for the names of refused topics.
func (n *Node) visibleFacts(from access.Caller) httpapi.NodeFacts {
	facts := n.ownFacts()
	authorizer := n.settings.Authorizer
	img := n.controller.Image()

	if !authorizer.Allowed(img, from, access.DescribeConfigs, access.Cluster) {
		facts.Settings = nil
		facts.Overridden = nil
		facts.BrokerOverrides = nil
	}
	facts.UnplacedTopics = slices.DeleteFunc(facts.UnplacedTopics, func(refusal httpapi.RefusedTopicFacts) bool {
		return !authorizer.Allowed(img, from, access.Describe, access.Topic(refusal.Topic))
	})
	return facts
}
