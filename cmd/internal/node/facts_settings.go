package node

// This file has what a node says about its settings for the health checks, and about the brokers that those shut out.

import (
	"strconv"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/version"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/health"
)

// ownVersion names the build of this program.
var ownVersion = version.Current().Short()

// addSettings adds the settings that the health checks compare.
func (n *Node) addSettings(facts *health.Node) {
	facts.Version = ownVersion
	facts.NoAuthorizer = n.settings.Authorizer == nil
	facts.Elections = n.settings.Elections()

	// An old image would show differences that have long been mended.
	if !n.log.Replayed() {
		return
	}
	img := n.controller.Image()
	facts.Settings = n.settings.Common(img)
	for _, override := range n.settings.Overridden(img) {
		facts.Overridden = append(facts.Overridden, health.Override(override))
	}
}

// brokerOverrides returns the brokers whose properties file has a higher min.insync.replicas than the stored default. A lower
// value is no finding, because a file without the key gives 1.
func brokerOverrides(img *image.Image, brokers map[int32]report.BrokerMinISR) map[int32]health.Override {
	text, _ := img.Config(image.ConfigBroker, "", configs.MinISR)
	stored, err := strconv.Atoi(configs.Trim(text))
	if err != nil {
		return nil
	}

	all := map[int32]health.Override{}
	for id, minISR := range brokers {
		if minISR.Static > stored {
			override := config.DefaultOverride(configs.MinISR, strconv.Itoa(minISR.Static), strconv.Itoa(stored))
			all[id] = health.Override(override)
		}
	}
	return all
}

// ignoredBrokerKeys returns the keys that brokers set, although this node's different value applies, by broker id.
func (n *Node) ignoredBrokerKeys() map[int32][]health.Override {
	inEffect := n.settings.ControllerValues(n.controller.Image())
	all := map[int32][]health.Override{}
	for id, properties := range n.controller.BrokerProperties() {
		for _, key := range inEffect.IgnoredOnBroker(properties) {
			all[id] = append(all[id], health.Override(key))
		}
	}
	return all
}

// onlyFetching returns the brokers from which only fetches arrive, each with the address that it was told.
func (n *Node) onlyFetching() []health.Fetcher {
	var all []health.Fetcher
	for _, fetcher := range n.refusals.OnlyFetching() {
		advertised := n.settings.Advertise
		for _, listener := range n.settings.OtherListeners {
			if listener.ListenerName == fetcher.Listener {
				advertised = listener.Advertise
			}
		}
		host, port, _ := config.SplitAddr(advertised) // The start has checked the address.
		all = append(all, health.Fetcher{ID: fetcher.ID, Host: fetcher.Host, AdvertisedHost: host, AdvertisedPort: port})
	}
	return all
}
