package main

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/wire"
)

// The metadata log can hold dynamic configs for a controller: under its id, and among the defaults
// for all brokers. Plans apply those of elections, and this file applies the limits of connections.
// A request for any other is refused, but a default that brokers need is not, and a log from
// Apache's controllers can hold anything. Those are reported.

// dynamicPace is the time between two looks at the configs, which is cheaper than one per commit.
const dynamicPace = 200 * time.Millisecond

// threadsAndReporters lists the defaults for all brokers that Apache's controllers apply, and for
// which YAKt has no counterpart.
var threadsAndReporters = []string{"metric.reporters", "num.io.threads", "num.network.threads"}

// dynamicConfigs are the dynamic configs that concern one controller.
type dynamicConfigs struct {
	applied map[string]string
	ignored map[string]string // without those that agree with the properties file
}

// dynamicConfigsOf returns the configs of a controller with these listeners and properties.
func dynamicConfigsOf(img *image.Image, id int32, listeners []string, file map[string]string) dynamicConfigs {
	d := dynamicConfigs{applied: map[string]string{}, ignored: map[string]string{}}
	_, combined := img.Broker(id) // an Apache process in both roles
	for _, resource := range []string{"", strconv.Itoa(int(id))} {
		for key, value := range img.Configs(image.ConfigBroker, resource) {
			base := key
			for _, name := range listeners {
				base = strings.TrimPrefix(base, "listener.name."+strings.ToLower(name)+".")
			}
			static, ok := file[key]
			if !ok {
				static = file[base]
			}
			switch applies := configs.ControllerApplies(key); {
			case applies && configs.CheckDynamic(key, value, false) == "":
				d.applied[key] = strings.TrimSpace(value)
			case value == static:
			case applies, base != key, resource != "" && !combined, slices.Contains(threadsAndReporters, key):
				d.ignored[key] = value
			}
		}
	}
	return d
}

// followConfigs applies the dynamic configs of this node until ctx ends, and warns about the rest.
func (n *node) followConfigs(ctx context.Context, s Settings, logger *slog.Logger) {
	var listeners []string
	for _, l := range s.all() {
		listeners = append(listeners, l.ListenerName)
	}
	var last dynamicConfigs
	ticker := time.NewTicker(dynamicPace)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if !n.log.Replayed() {
			continue
		}
		now := dynamicConfigsOf(n.controller.Image(), s.NodeID, listeners, s.Properties)
		if !maps.Equal(now.applied, last.applied) {
			n.kafka.SetLimits(now.limits(ctx, s.Properties, logger))
			logger.Debug("dynamic configs applied", "configs", now.applied)
		}
		if len(now.ignored) > 0 && !maps.Equal(now.ignored, last.ignored) {
			logger.Warn("dynamic configs have no effect on this controller",
				"configs", strings.Join(slices.Sorted(maps.Keys(now.ignored)), ","),
				"advice", "it uses its properties file; move them there and delete them, unless brokers need them")
		}
		last = now
	}
}

// limits returns the limits of connections. The properties can hold the exceptions to a dynamic
// max.connections.per.ip.
func (d dynamicConfigs) limits(ctx context.Context, file map[string]string, logger *slog.Logger) wire.Limits {
	const overridesKey = "max.connections.per.ip.overrides"
	l := wire.Limits{PerIP: map[string]int{}}
	l.Rate, _ = strconv.Atoi(d.applied["max.connection.creation.rate"])
	if most, err := strconv.Atoi(d.applied["max.connections"]); err == nil {
		l.Connections = limitsFor(openFileLimit(), most).served
	}
	overrides, dynamic := d.applied[overridesKey]
	if most, err := strconv.Atoi(d.applied["max.connections.per.ip"]); err == nil {
		if !dynamic {
			overrides = file[overridesKey]
		}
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

// checkDynamicConfigs reports the dynamic configs of Apache's controllers that YAKt would not
// apply. Stores prevent the migration, because the file may name one that has long expired.
func (r *rehearsal) checkDynamicConfigs() {
	if r.image == nil {
		return
	}
	for _, voter := range r.quorum.voters() {
		listeners := []string{"CONTROLLER"}
		for c := range r.image.Controllers() {
			for _, e := range c.EndPoints {
				listeners = append(listeners, e.Name)
			}
		}
		var file map[string]string
		otherNode := r.settings != nil && strings.TrimSpace(r.settings.keys["node.id"]) != strconv.Itoa(int(voter.ID))
		if r.settings != nil && !otherNode {
			file = r.settings.keys
		}
		var stores, others []string
		for _, key := range slices.Sorted(maps.Keys(dynamicConfigsOf(r.image, voter.ID, listeners, file).ignored)) {
			if strings.Contains(key, "ssl.key") || strings.Contains(key, "ssl.truststore") {
				stores = append(stores, key)
			} else {
				others = append(others, key)
			}
		}
		report := r.problem
		if otherNode { // one check sees one file
			report = r.note
		}
		if len(stores) > 0 {
			report("controller %d has replaced its key store or trust store at run time (%s), but YAKt uses the one "+
				"in the properties file; put the same values there, and repeat the check with that file as --config",
				voter.ID, strings.Join(stores, ", "))
		}
		if len(others) > 0 {
			r.note("These dynamic configs will have no effect on controller %d: %s.",
				voter.ID, strings.Join(others, ", "))
		}
	}
}
