package resources

import (
	"testing"

	"yakt/cmd/internal/config"
)

func TestOnlyIrreversibleOrUnsafeLevelsNeedConsent(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("features", "group.version 1 - 0 1")
	c.wantRows("features set group.version=1", "There is nothing to change.")
	c.wantRefusal("features set group.versoin=0", "no feature")
	c.wantRefusal("features set transaction.version=1", "add --downgrade")
	c.wantRefusal("features set --release-version 4.0", "add --downgrade")
	c.wantRefusal("features set --release-version 4.0 --downgrade", "delete metadata")

	c.wantHarmless("features set transaction.version=1 --downgrade")
	c.wantRisk("features set eligible.leader.replicas.version=0 --downgrade", "lose acknowledged messages")
	c.wantHarmless("features set eligible.leader.replicas.version=1 share.version=2")

	// The release has a lower default for share.version, which stays.
	c.wantRows("features set --release-version 4.3", "raise transaction.version from 1 to 2")
	c.wantRows("features", "share.version 2 - 0 2")
	c.wantRisk("features set --release-version 4.4", "irreversible")
}
