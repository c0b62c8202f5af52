package node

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
	"yakt/cmd/internal/peers"
	"yakt/wire"
)

// The metadata log can hold dynamic configs for a controller: under its id, and among the defaults
// for all brokers. Plans apply those of elections, and this file applies the limits of connections.
// A request for any other is refused, but a default that brokers need is not, and a log from
// Apache's controllers can hold anything. Those are reported.

// dynamicConfigInterval is the time between two looks at the configs, which is cheaper than one per commit.
const dynamicConfigInterval = 200 * time.Millisecond

// followConfigs applies the dynamic configs of this node until ctx ends, and warns about the rest.
func (n *Node) followConfigs(ctx context.Context) {
	s, logger := n.settings, n.logger
	var listeners []string
	for _, l := range s.All() {
		listeners = append(listeners, l.ListenerName)
	}
	var last config.Dynamic
	n.kafkaServer.SetLimits(dynamicLimits(ctx, last, s.Properties, logger))
	for peers.Pause(ctx, dynamicConfigInterval) {
		if !n.log.Replayed() {
			continue
		}
		now := config.DynamicOf(n.controller.Image(), s.NodeID, listeners, s.Properties)
		if !maps.Equal(now.Applied, last.Applied) {
			n.kafkaServer.SetLimits(dynamicLimits(ctx, now, s.Properties, logger))
			logger.Debug("dynamic configs applied", "configs", now.Applied)
		}
		if len(now.Ignored) > 0 && !maps.Equal(now.Ignored, last.Ignored) {
			logger.Warn("dynamic configs have no effect on this controller",
				"configs", strings.Join(slices.Sorted(maps.Keys(now.Ignored)), ","),
				"advice", "it uses its properties file; move them there and delete them, unless brokers need them")
		}
		last = now
	}
}

// dynamicLimits returns the limits of connections. Dynamic configs win over the properties.
func dynamicLimits(ctx context.Context, d config.Dynamic, file map[string]string, logger *slog.Logger) wire.Limits {
	const overridesKey = "max.connections.per.ip.overrides"
	l := wire.Limits{PerIP: map[string]int{}}
	value := func(key string) string {
		if dynamic, ok := d.Applied[key]; ok {
			return dynamic
		}
		return file[key]
	}
	l.Rate, _ = strconv.Atoi(value("max.connection.creation.rate"))
	if most, err := strconv.Atoi(d.Applied["max.connections"]); err == nil {
		l.Connections = limitsFor(openFileLimit(), most).served
	}
	overrides := value(overridesKey)
	if most, err := strconv.Atoi(value("max.connections.per.ip")); err == nil {
		if most > 0 || overrides != "" { // brokers do not lock everybody out either
			l.PerIP[""] = most
		}
	}
	for entry := range strings.SplitSeq(overrides, ",") {
		colon := strings.LastIndexByte(entry, ':')
		most, err := strconv.Atoi(strings.TrimSpace(entry[colon+1:]))
		if colon < 0 || err != nil {
			continue
		}
		host := strings.TrimSpace(entry[:colon])
		addrs, err := net.DefaultResolver.LookupIPAddr(ctx, host)
		if err != nil {
			logger.Warn("a host of "+overridesKey+" has no address", "host", host, "err", err)
		}
		for _, addr := range addrs {
			l.PerIP[addr.IP.String()] = most
		}
	}
	return l
}
