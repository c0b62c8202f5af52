package rehearsal

import (
	"fmt"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/records"
)

// firstTested is the first metadata.version whose release YAKt is tested with.
var firstTested = mustVersion("4.0-IV0")

func mustVersion(name string) records.MetadataVersion {
	v, err := records.ParseMetadataVersion(name)
	if err != nil {
		panic(err)
	}
	return v
}

// checkNodes finds ids that are used twice, and untested releases.
func (r *Report) checkNodes() {
	if len(r.quorum.Cluster) > config.MaxClusterIDBytes && len(r.quorum.Voters()) > 1 {
		r.problem("with a cluster id of more than %d bytes, YAKt runs only a single controller; "+
			"remove the other voters first", config.MaxClusterIDBytes)
	}
	if r.image == nil {
		return
	}
	for _, m := range r.quorum.Voters() {
		if _, isBroker := r.image.Broker(m.ID); isBroker {
			r.problem("node %d is controller and broker in one; follow docs/migration-combined.md", m.ID)
		}
	}
	old := map[string][]string{}
	add := func(kind string, id int32, features []records.FeatureRange) {
		for _, f := range features {
			level := records.MetadataVersion(f.Max)
			if f.Name == records.FeatureMetadataVersion && level < firstTested {
				release, _, _ := strings.Cut(level.String(), "-")
				old[release] = append(old[release], fmt.Sprintf("%s %d", kind, id))
			}
		}
	}
	for c := range r.image.Controllers() {
		add("controller", c.ControllerID, c.Features)
	}
	for b := range r.image.Brokers() {
		add("broker", b.ID, b.Features)
	}
	for release, nodes := range old {
		r.note("Kafka %s runs on %s. Before 4.0, one migration is tested: 3.9.1 with static voters, in and out. "+
			"Security, dynamic voters, failures and older releases are not. Update these nodes first.",
			release, strings.Join(nodes, ", "))
	}
}
