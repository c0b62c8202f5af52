package node

// The metadata log can hold dynamic configs (KIP-226) for a controller: under its id, and among the defaults for all
// brokers. Package controller/plan applies those about elections, and this file applies the limits of connections.
//
// Other dynamic configs have no effect on a controller, and a request to set one for it is refused. The log can still
// have some, because thread counts and the defaults that brokers need are accepted, and a log from Apache's controllers
// can hold anything. This file warns of those.

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/controller/configs"
	"yakt/records/sleep"
	"yakt/wire"
)

const (
	// dynamicConfigInterval is the time between two looks at the configs, which is cheaper than one per commit.
	dynamicConfigInterval = 200 * time.Millisecond

	// overridesKey is the config with the limits of single hosts, as in "host1:100,127.0.0.1:200".
	overridesKey = "max.connections.per.ip.overrides"
	// allOtherAddresses is the key in wire.Limits.PerIP for the addresses without an entry of their own.
	allOtherAddresses = ""
)

// followConfigs applies the dynamic configs of this node until ctx ends, and warns about the rest.
func (n *Node) followConfigs(ctx context.Context) {
	settings := n.settings
	var listenerNames []string
	for _, listener := range settings.AllListeners() {
		listenerNames = append(listenerNames, listener.ListenerName)
	}

	// Until the log is replayed, only the properties file counts.
	var previous config.Dynamic
	n.applyLimits(ctx, previous)

	for sleep.For(ctx, dynamicConfigInterval) {
		if !n.log.Replayed() {
			continue
		}
		current := config.DynamicOf(n.controller.Image(), settings.NodeID, listenerNames, settings.Properties)

		if !maps.Equal(current.Applied, previous.Applied) {
			n.applyLimits(ctx, current)
			n.logger.Debug("dynamic configs applied", "configs", current.Applied)
		}

		if len(current.Ignored) > 0 && !maps.Equal(current.Ignored, previous.Ignored) {
			ignoredKeys := slices.Sorted(maps.Keys(current.Ignored))
			n.logger.Warn("dynamic configs have no effect on this controller",
				"configs", strings.Join(ignoredKeys, ","),
				"advice", "this controller reads them only from its properties file; move the configs there, "+
					"and delete the dynamic ones unless brokers need them")
		}
		previous = current
	}
}

// applyLimits gives the Kafka server the limits of connections that follow from some dynamic configs.
func (n *Node) applyLimits(ctx context.Context, dynamic config.Dynamic) {
	limits := dynamicLimits(ctx, dynamic, n.settings.Properties, n.logger)
	n.kafkaServer.SetLimits(limits)
}

// dynamicLimits returns the limits of connections. Dynamic configs win over the properties file. A value that is
// missing, or is no number, sets no limit.
func dynamicLimits(
	ctx context.Context, dynamic config.Dynamic, properties map[string]string, logger *slog.Logger,
) wire.Limits {
	effective := func(key string) string {
		if value, ok := dynamic.Applied[key]; ok {
			return value
		}
		return properties[key]
	}

	limits := wire.Limits{PerIP: map[string]int{}}
	limits.Rate, _ = strconv.Atoi(effective("max.connection.creation.rate"))

	// The server has the file's max.connections already. A dynamic one must leave descriptors for the store too.
	maxConnections, err := strconv.Atoi(dynamic.Applied["max.connections"])
	if err == nil {
		limits.Connections = limitsFor(openFileLimit(), maxConnections).served
	}

	// A limit of 0 without any override would lock everybody out. Brokers do not apply that either.
	overrides := effective(overridesKey)
	maxPerIP, err := strconv.Atoi(effective("max.connections.per.ip"))
	admitsSomebody := maxPerIP > 0 || overrides != ""
	if err == nil && admitsSomebody {
		limits.PerIP[allOtherAddresses] = maxPerIP
	}

	addOverrides(ctx, limits.PerIP, overrides, logger)
	return limits
}

// addOverrides resolves the hosts in a value of overridesKey, and puts the limit of each of their addresses into
// perIP. It skips entries that are not HOST:NUMBER.
func addOverrides(ctx context.Context, perIP map[string]int, overrides string, logger *slog.Logger) {
	for entry := range strings.SplitSeq(overrides, ",") {
		colon := strings.LastIndexByte(entry, ':') // An IPv6 address has colons of its own.
		if colon < 0 {
			continue
		}
		host := configs.Trim(entry[:colon])
		limit, err := strconv.Atoi(configs.Trim(entry[colon+1:]))
		if err != nil {
			continue
		}

		addrs, err := net.DefaultResolver.LookupIPAddr(ctx, host)
		if err != nil {
			logger.Warn("cannot resolve a host name in "+overridesKey, "host", host, "err", err,
				"advice", "its connection limit does not apply; correct the name, or use an IP address")
		}
		for _, addr := range addrs {
			perIP[addr.IP.String()] = limit
		}
	}
}
