package plan

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
)

const (
	cordonedLogDirs      = "cordoned.log.dirs"
	connectionsPerIP     = "max.connections.per.ip"
	connectionsOverrides = "max.connections.per.ip.overrides"
)

// checkNodeConfigs refuses changes that a broker or controller would not apply. name is its id, or
// empty for all brokers. was is the previous set.
func (v *View) checkNodeConfigs(name string, changes []configChange, was map[string]string) *Refusal {
	if r := v.checkNode(name); r != nil {
		return r
	}
	check := v.checkBrokerChange
	id, _ := strconv.Atoi(name)
	if _, broker := v.Image.Broker(int32(id)); name != "" && !broker {
		check = v.checkControllerChange
	}
	for _, c := range changes {
		if c.value != nil && name != "" && name != strconv.Itoa(id) {
			return refuse(kerr.InvalidRequest, "Node %[1]d does not read the configs of %[2]s; write its id as %[1]d.",
				id, configs.Quote(name))
		}
		if r := check(name, c, was); r != nil {
			return r
		}
	}
	return nil
}

// checkNode refuses a name that is not the id of a node. An empty name stands for all brokers.
func (v *View) checkNode(name string) *Refusal {
	if name == "" {
		return nil
	}
	id, err := strconv.ParseInt(name, 10, 32)
	switch {
	case err != nil:
		return refuse(kerr.InvalidRequest, "%s is not a broker id; use a whole number, or no name for all brokers.",
			configs.Quote(name))
	case id < 0:
		return refuse(kerr.InvalidRequest, "%d is not a broker id; use 0 or more.", id)
	}
	if _, ok := v.Image.Broker(int32(id)); !ok && !v.isController(int32(id)) {
		return refuse(kerr.BrokerIDNotRegistered, "Node %d is not registered; check the id.", id)
	}
	return nil
}

// checkControllerChange refuses a config that a controller would ignore. Any config can be deleted.
func (v *View) checkControllerChange(id string, c configChange, _ map[string]string) *Refusal {
	switch {
	case c.value == nil:
		return nil
	case strings.Contains(c.key, "ssl.keystore.") || strings.Contains(c.key, "ssl.truststore.") ||
		strings.HasSuffix(c.key, "ssl.key.password"):
		return refuse(kerr.InvalidConfig, "Node %s is a controller and does not apply %s at run time; "+
			"replace the store that its properties file names, which it reloads without a restart.",
			id, configs.Quote(c.key))
	case !configs.ControllerApplies(c.key):
		return refuse(kerr.InvalidConfig, "Node %s is a controller and does not apply %s at run time; "+
			"set it for a broker or for all brokers, or change the controller's properties file and restart it.",
			id, configs.Quote(c.key))
	case c.key == connectionsPerIP && isZero(*c.value):
		return refuse(kerr.InvalidConfig, "%s=0 would lock all clients out of controller %s; use 1 or more.", c.key, id)
	}
	if wrong := configs.CheckDynamic(c.key, *c.value, false); wrong != "" {
		return refuse(kerr.InvalidConfig, "%s", wrong)
	}
	return nil
}

// checkBrokerChange refuses a change that is invalid, or that a broker must check and has not seen.
func (v *View) checkBrokerChange(name string, c configChange, was map[string]string) *Refusal {
	if c.key == cordonedLogDirs && c.value != nil && !v.level().HasCordonedDirectories() {
		return refuse(kerr.InvalidConfig, "%s needs metadata.version 4.3-IV0; upgrade it with kafka-features.sh.",
			c.key)
	}
	if v.Caller.Forwarder != "" {
		return nil // the broker has checked it
	}
	old, found := was[c.key]
	if c.value == nil {
		// A running broker must be able to return to the value below, unless it has never applied
		// this one. A stopped broker starts afresh, and may need the deletion to start at all.
		applied := found && configs.CheckDynamic(c.key, old, name == "") == ""
		if !applied || c.key == cordonedLogDirs || !v.anyRunning(name) {
			return nil
		}
	} else {
		if wrong := configs.CheckDynamic(c.key, *c.value, name == ""); wrong != "" {
			return refuse(kerr.InvalidConfig, "%s", wrong)
		}
		reloads := strings.HasSuffix(c.key, "store.location") // even with the same value
		if found && old == *c.value && !reloads || c.key == cordonedLogDirs && isSublist(*c.value, old) {
			return nil
		}
	}
	if !v.needsBroker(name, c) {
		return nil
	}
	broker := "a broker"
	if name != "" {
		broker = "broker " + name
	}
	return refuse(kerr.InvalidConfig, "Only a broker can check this change of %s, and the request went straight to "+
		"a controller; ask %s, with its address as --bootstrap-server.", configs.Quote(c.key), broker)
}

// needsBroker reports whether the validity of a change depends on the state of a broker.
func (v *View) needsBroker(name string, c configChange) bool {
	switch c.key {
	case "log.retention.ms", "log.retention.bytes":
		// With tiered storage, they must not fall below local limits, which a broker's file may set.
		unit := strings.TrimPrefix(c.key, "log.retention.")
		tiered, _ := configs.ParseBool(v.Settings.Properties[configs.PropertyRemoteStorage])
		return tiered || len(v.brokerValues(name, "log.local.retention."+unit)) > 0 ||
			len(v.brokerValues(name, "log.remote.copy.lag."+unit)) > 0
	case connectionsPerIP: // 0 is valid only with overrides
		return c.value != nil && isZero(*c.value)
	case connectionsOverrides:
		none := c.value == nil || strings.TrimSpace(*c.value) == ""
		return none && slices.ContainsFunc(v.brokerValues(name, connectionsPerIP), isZero)
	}
	return configs.NeedsBroker(c.key)
}

// brokerValues returns the stored values of a config that concern a broker, or any broker if the
// name is empty.
func (v *View) brokerValues(name, key string) (values []string) {
	for other := range v.Image.ConfigResources(image.ConfigBroker) {
		value, ok := v.Image.Config(image.ConfigBroker, other, key)
		if ok && (name == "" || other == "" || other == name) {
			values = append(values, value)
		}
	}
	return values
}

// anyRunning reports whether a broker is unfenced, or any broker if the name is empty.
func (v *View) anyRunning(name string) bool {
	for b := range v.Image.Brokers() {
		if !b.Fenced && (name == "" || name == strconv.Itoa(int(b.ID))) {
			return true
		}
	}
	return false
}

func isZero(value string) bool {
	n, err := strconv.Atoi(strings.TrimSpace(value))
	return err == nil && n == 0
}

// isSublist reports whether all elements of a list are in another one.
func isSublist(list, of string) bool {
	all := strings.Split(of, ",")
	return strings.TrimSpace(list) == "" || !slices.ContainsFunc(strings.Split(list, ","), func(e string) bool {
		e = strings.TrimSpace(e)
		return e == "" || !slices.ContainsFunc(all, func(a string) bool { return strings.TrimSpace(a) == e })
	})
}
