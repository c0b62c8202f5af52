package resources

import (
	"testing"

	"yakt/cmd/internal/config"
)

func TestQuotasAreSetListedAndDeleted(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantHarmless("quotas set --user alice producer_byte_rate=1MiB consumer_byte_rate=1024")
	c.wantHarmless("quotas set --user alice --default-client-id request_percentage=12.5")
	c.wantHarmless("quotas set --ip 192.0.2.1 connection_creation_rate=10")
	c.wantRows("quotas", "alice - - consumer_byte_rate=1024,producer_byte_rate=1048576", "alice (default) - request_percentage=12.5",
		"- - 192.0.2.1 connection_creation_rate=10")

	c.wantHarmless("quotas delete --user alice consumer_byte_rate")
	c.wantRows("quotas list --user alice", "alice - - producer_byte_rate=1048576")
	c.wantHarmless("quotas delete --user alice")
	c.wantRows("quotas delete --user alice", "There is nothing to change.")
	c.wantRows("quotas list --user alice", "alice (default) - request_percentage=12.5")

	c.wantRefusal("quotas set producer_byte_rate=2000", "no entity")
	c.wantRefusal("quotas set --user= --client-id app producer_byte_rate=2000", "user")
	c.wantRefusal("quotas set --user alice producer_byte_rate=0x1000", "without a unit")
	c.wantRefusal("quotas set --user alice request_percentage=1KiB", "without a unit")
	c.wantRefusal("quotas set --user alice producer_bytes_rate=1KiB", "no such quota", "producer_byte_rate")
	c.wantRefusal("quotas delete --user alice producer_rate", "producer_rate")
}

func TestQuotaThatLocksClientsOutNeedsYes(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRisk("quotas set --default-client-id producer_byte_rate=10", "only 10 bytes per second")

	// Without its own quota, an entity gets the next one in Kafka's order.
	c.wantHarmless("quotas set --user alice producer_byte_rate=2000")
	c.wantRisk("quotas delete --user alice", "another quota applies")
	c.wantHarmless("quotas set --user alice producer_byte_rate=2000")
	c.wantHarmless("quotas set --default-user producer_byte_rate=2000")
	c.wantRows("quotas set --user bob --client-id app producer_byte_rate=1 --yes")
	c.wantRows("quotas set --user bob producer_byte_rate=1 --yes")
	c.wantHarmless("quotas delete --user alice")
	c.wantHarmless("quotas delete --user bob")
}
