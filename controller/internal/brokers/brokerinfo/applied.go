package brokerinfo

// This file compares the configs that the metadata stores for a broker with those that it applies. A change is confirmed once it
// is stored, so only the broker's own answer shows whether it has taken effect.

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// logDirsWait is how long the requests to a broker must have failed until its log.dirs are no longer awaited.
const logDirsWait = time.Minute

// storedConfig is a config with the value that the metadata sets for a broker, or else for all brokers.
type storedConfig struct{ name, value string }

// readApplied returns the values in effect of the configs that can be stored, as far as an answer shows them. Nil is no value.
func readApplied(entries []kmsg.DescribeConfigsResponseResourceConfig) map[string]*string {
	applied := map[string]*string{}
	for _, entry := range entries {
		// Those that no broker applies have their own check. The values of sensitive ones are hidden.
		isComparable := !entry.IsSensitive && !configs.BrokerSensitive(entry.Name)
		if isComparable && configs.CheckBrokerKey(entry.Name, false) == "" {
			applied[entry.Name] = entry.Value
		}
	}
	return applied
}

// readLogDirs returns the paths of a broker's log directories as its configs spell them, or nil if an answer lacks them.
func readLogDirs(entries []kmsg.DescribeConfigsResponseResourceConfig) (paths []string) {
	for _, name := range []string{"log.dirs", "log.dir"} {
		i := slices.IndexFunc(entries, func(entry kmsg.DescribeConfigsResponseResourceConfig) bool { return entry.Name == name })
		if i < 0 {
			return nil // log.dir has a default, which says nothing unless log.dirs is known to be unset.
		}
		if value := entries[i].Value; value != nil {
			for path := range strings.SplitSeq(*value, ",") {
				paths = append(paths, configs.Trim(path))
			}
			return paths
		}
	}
	return nil
}

// differences returns the stored configs of a broker for which the answer has another value.
func (c *Configs) differences(img *image.Image, broker int32) (differing []storedConfig) {
	stored := maps.Collect(img.Configs(image.ConfigBroker, ""))
	maps.DeleteFunc(stored, func(name, _ string) bool {
		_, isReported := c.Applied[name]
		return !isReported || configs.CheckBrokerKey(name, true) != ""
	})
	maps.Insert(stored, img.Configs(image.ConfigBroker, strconv.Itoa(int(broker))))

	for name, value := range stored {
		applied, isReported := c.Applied[name]
		isResolvedByBroker := strings.Contains(value, "${") // A config provider replaces such a variable (KIP-421).
		if isReported && !isResolvedByBroker && !isSameValue(name, value, applied) {
			differing = append(differing, storedConfig{name, value})
		}
	}
	return differing
}

// isSameValue reports whether a broker applies a value, in whatever spelling.
func isSameValue(name, stored string, applied *string) bool {
	if applied == nil {
		return false
	}
	def := configs.Def{Type: configs.BrokerType(name)}
	want, _ := def.Parse(stored)
	got, _ := def.Parse(*applied)
	return stored == *applied || reflect.DeepEqual(want, got)
}

// recordDifferences compares the latest answer with the metadata, and remembers since when each difference exists.
func (e *configsEntry) recordDifferences(img *image.Image, broker int32, now time.Time) {
	if e.configs == nil {
		return
	}
	earlier := e.differingSince
	e.differingSince = map[storedConfig]time.Time{}
	for _, config := range e.configs.differences(img, broker) {
		since, goesOn := earlier[config]
		if !goesOn {
			since = now
		}
		e.differingSince[config] = since
	}
}

// NotApplied returns the sorted names of the stored configs that each active broker does not apply, although it has had time to.
// It leaves out a min.insync.replicas that is too low, which MinISRs reports.
func (c *ConfigCache) NotApplied(img *image.Image) map[int32][]string {
	c.mu.Lock()
	defer c.mu.Unlock()

	names := map[int32][]string{}
	for b := range img.Brokers() {
		e := c.entries[process{b.ID, b.Epoch}]
		if e == nil || e.configs == nil || !b.Active() {
			continue
		}
		for _, config := range e.configs.differences(img, b.ID) {
			since, isNoted := e.differingSince[config]
			isTooLowMinISR := config.name == configs.MinISR && e.configs.appliesLessThan(positiveNumber(&config.value))
			if isNoted && e.readAt.Sub(since) >= settleTime && !isTooLowMinISR {
				names[b.ID] = append(names[b.ID], config.name)
			}
		}
		slices.Sort(names[b.ID])
	}
	return names
}

// LogDirs is a plan.LogDirPaths. It does not ask.
func (c *ConfigCache) LogDirs(b *image.Broker) (paths []string, awaited bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	e := c.entries[process{b.ID, b.Epoch}]
	switch {
	case e == nil:
		return nil, true
	case e.configs != nil:
		return e.configs.LogDirs, false
	}
	return nil, e.err == nil || e.askedAt.Sub(e.failingSince) < logDirsWait
}
