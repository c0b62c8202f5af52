package replay

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// logOf returns the log of a small cluster, followed by one batch with these records.
func logOf(t *testing.T, last ...records.Record) Log {
	t.Helper()
	const level = records.LatestMetadataVersion
	first := []records.Record{
		&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(level)},
		&records.Topic{Name: "orders", TopicID: orders},
		&records.Partition{
			TopicID: orders, Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1, Directories: []records.UUID{{1}, {2}},
		},
	}

	var log Log
	offset := int64(0)
	for _, recs := range [][]records.Record{first, last} {
		batch := records.NewBatchBuilder(offset, 1, offset)
		for _, r := range recs {
			if err := batch.Add(r, records.VersionOf(r, level)); err != nil {
				t.Fatal(err)
			}
		}
		log.Batches = append(log.Batches, batch.Batch()...)
		offset += int64(len(recs))
	}
	return log
}

var orders = records.UUID{7}

// TestEachPartOfTheBrokerReportsItsFindings shows that no check of the replay is blind.
func TestEachPartOfTheBrokerReportsItsFindings(t *testing.T) {
	tier.Soak(t, "oracles")
	config := func(kind int8, resource, key, value string) records.Record {
		return &records.Config{ResourceType: kind, ResourceName: resource, Name: key, Value: &value}
	}
	moved := func(replicas ...int32) records.Record {
		r := records.NewPartitionChange(orders, 0)
		r.Replicas = replicas
		return r
	}
	ipQuota := func(address string) records.Record {
		entity := []records.QuotaEntity{{Type: image.QuotaIP, Name: &address}}
		return &records.ClientQuota{Entity: entity, Key: "connection_creation_rate", Value: 1}
	}
	const throttled = "leader.replication.throttled.replicas"
	cases := []struct {
		record records.Record
		want   string
	}{
		{moved(1, 2, 3), "Error loading metadata log record"},
		{moved(2, 1), "the broker has the partition"},
		{config(image.ConfigTopic, "orders", "retention.ms", "long"), "Error updating topic"},
		{config(image.ConfigBroker, "", "log.retention.ms", "long"), "log.retention.ms"},
		{config(image.ConfigGroup, "g", "consumer.session.timeout.ms", "long"), "Error updating group"},
		{config(image.ConfigClientMetrics, "m", "match", "client_id=("), "Error updating client metrics"},
		{config(image.ConfigTopic, "orders", throttled, "0:2, 1:1"), "NumberFormatException"},
		{config(image.ConfigTopic, "orders", throttled, "0:2147483648"), "NumberFormatException"},
		{config(image.ConfigBroker, "1", "leader.replication.throttled.rate", " 100"), "NumberFormatException"},
		{ipQuota("fe80::1%none0"), "client quota changes"},
		{ipQuota("::ffff:192.0.2.1%1"), "client quota changes"},
		{
			&records.AccessControlEntry{
				ID: records.UUID{1}, ResourceType: 2, ResourceName: "orders", PatternType: 3, Principal: "alice", Host: "*",
				Operation: 8, PermissionType: 3,
			},
			"principal",
		},
		{&records.UserScramCredential{Name: "alice", Mechanism: 0, Iterations: 4096}, "SCRAM changes"},
		{&records.DelegationToken{Owner: "alice", Requester: "alice", TokenID: "id"}, "principalType"},
	}

	jvm := Start(t)
	for _, c := range cases {
		findings := jvm.Replay(t, logOf(t, c.record), Broker{ID: 1})
		if !strings.Contains(strings.Join(findings, "\n"), c.want) {
			t.Errorf("%T %+v: the findings are %q, want one with %q", c.record, c.record, findings, c.want)
		}
	}
	if findings := jvm.Replay(t, logOf(t, &records.NoOp{}), Broker{ID: 1}); len(findings) > 0 {
		t.Errorf("a good log after bad ones has the findings %q", findings)
	}
}

// TestLogThatBeginsWithASnapshotIsReplayed also reads the log of a real server.
func TestLogThatBeginsWithASnapshotIsReplayed(t *testing.T) {
	tier.Soak(t, "oracles")
	jvm := Start(t)
	y := harness.StartYakt(t, "--override", "metadata.log.max.record.bytes.between.snapshots=1")
	harness.StartFakeBroker(t, y, 101)

	log := awaitSnapshot(t, y, 1)
	if findings := jvm.Replay(t, log, Broker{ID: 101}); len(findings) > 0 {
		t.Errorf("the log of a healthy server has the findings %q", findings)
	}
}

// awaitSnapshot returns the log of a server as soon as it begins with a snapshot of all records below an offset.
func awaitSnapshot(t *testing.T, y *harness.Yakt, end int64) (log Log) {
	t.Helper()
	harness.Eventually(t, time.Minute, "a snapshot", func() error {
		log = Fetch(t, y)
		if log.CheckpointID.EndOffset < end {
			return fmt.Errorf("the log still begins at offset %d", log.CheckpointID.EndOffset)
		}
		return nil
	})
	return log
}
