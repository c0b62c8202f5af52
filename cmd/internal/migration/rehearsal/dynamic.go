package rehearsal

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/config"
)

// checkDynamicConfigs reports the dynamic configs of Apache's controllers that YAKt would not
// apply. Stores prevent the migration, because the file may name one that has long expired.
func (r *Report) checkDynamicConfigs() {
	if r.image == nil {
		return
	}
	for _, voter := range r.quorum.Voters() {
		listeners := []string{"CONTROLLER"}
		for c := range r.image.Controllers() {
			for _, e := range c.EndPoints {
				listeners = append(listeners, e.Name)
			}
		}
		var file map[string]string
		otherNode := r.settings != nil &&
			strings.TrimSpace(r.settings.applied.Properties["node.id"]) != strconv.Itoa(int(voter.ID))
		if r.settings != nil && !otherNode {
			file = r.settings.applied.Properties
		}
		var stores, others []string
		for _, key := range slices.Sorted(maps.Keys(config.DynamicOf(r.image, voter.ID, listeners, file).Ignored)) {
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
