package config

// Dynamic configs (KIP-226) are stored in the metadata log, for one node id or as defaults for all brokers. Most are
// only for brokers. This file picks those that a controller of YAKt applies, and those that it has to warn of, because
// an operator would expect an effect on the controller.

import (
	"slices"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// allBrokers is the name of the config resource that has the defaults for all brokers.
const allBrokers = ""

// threadsAndReporters lists the defaults for all brokers that Apache's controllers apply, and for
// which YAKt has no counterpart.
var threadsAndReporters = []string{"metric.reporters", "num.io.threads", "num.network.threads"}

// Dynamic has the dynamic configs that concern one controller, by key.
type Dynamic struct {
	// Applied has the configs that take effect.
	Applied map[string]string
	// Ignored has the configs that seem to be meant for the controller, but have no effect on it. Those that agree with
	// its properties file are left out, since nothing is lost with them.
	Ignored map[string]string
}

// DynamicOf returns the dynamic configs of the controller with this node id. listeners has the names of its listeners,
// and file has its properties.
func DynamicOf(img *image.Image, id int32, listeners []string, file map[string]string) Dynamic {
	dynamic := Dynamic{Applied: map[string]string{}, Ignored: map[string]string{}}

	// If a broker has this id too, it is an Apache process in both roles. Its configs may then be for the broker.
	_, isCombinedNode := img.Broker(id)

	// The configs for the id come last, so that they override the defaults.
	for _, resource := range []string{allBrokers, strconv.Itoa(int(id))} {
		forControllerAlone := resource != allBrokers && !isCombinedNode

		for key, value := range img.Configs(image.ConfigBroker, resource) {
			keyApplies := configs.ControllerApplies(key)
			if keyApplies && isValidForOneNode(key, value) {
				dynamic.Applied[key] = configs.Trim(value)
				continue
			}

			generalKey := withoutListenerPrefix(key, listeners)
			valueInFile, ok := file[key]
			if !ok {
				valueInFile = file[generalKey]
			}
			if value == valueInFile {
				continue
			}

			forOwnListener := generalKey != key
			appliedByApacheOnly := slices.Contains(threadsAndReporters, key)
			effectIsExpected := forControllerAlone || forOwnListener || appliedByApacheOnly
			hasInvalidValue := keyApplies // A valid one has been applied above.
			if effectIsExpected || hasInvalidValue {
				dynamic.Ignored[key] = value
			}
		}
	}
	return dynamic
}

// isValidForOneNode reports whether a dynamic config has a value of the right type and range.
func isValidForOneNode(key, value string) bool {
	const asDefault = false
	return configs.CheckDynamic(key, value, asDefault) == ""
}

// withoutListenerPrefix removes the prefix listener.name.NAME. from a key, if it names one of these listeners.
func withoutListenerPrefix(key string, listeners []string) string {
	for _, name := range listeners {
		key = strings.TrimPrefix(key, PrefixOf(name))
	}
	return key
}
