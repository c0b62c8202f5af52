package config

import (
	"slices"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// threadsAndReporters lists the defaults for all brokers that Apache's controllers apply, and for
// which YAKt has no counterpart.
var threadsAndReporters = []string{"metric.reporters", "num.io.threads", "num.network.threads"}

// Dynamic has the dynamic configs that concern one controller.
type Dynamic struct {
	Applied map[string]string
	Ignored map[string]string // without those that agree with the properties file
}

// DynamicOf returns the configs of a controller with these listeners and properties.
func DynamicOf(img *image.Image, id int32, listeners []string, file map[string]string) Dynamic {
	d := Dynamic{Applied: map[string]string{}, Ignored: map[string]string{}}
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
				d.Applied[key] = strings.TrimSpace(value)
			case value == static:
			case applies, base != key, resource != "" && !combined, slices.Contains(threadsAndReporters, key):
				d.Ignored[key] = value
			}
		}
	}
	return d
}
