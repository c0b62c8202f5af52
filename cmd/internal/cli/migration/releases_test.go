package migration

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/datadir"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// These are the highest levels of metadata.version that the releases support.
const kafka37, kafka38, kafka39 = 19, 20, 21

func featuresUpTo(level int16) []records.FeatureRange {
	return []records.FeatureRange{{Name: records.FeatureMetadataVersion, Min: 1, Max: level}}
}

var confluentFeature = records.FeatureRange{Name: records.FeatureConfluentMetadataVersion, Min: 1, Max: 127}

func brokerOf(level int16) records.Record {
	return &records.RegisterBroker{BrokerID: 101, IncarnationID: records.UUID{1}, Features: featuresUpTo(level), Fenced: true}
}

func controllerOf(id int32, level int16) records.Record {
	return &records.RegisterController{ControllerID: id, IncarnationID: records.UUID{1}, Features: featuresUpTo(level)}
}

// staticQuorumDir returns the directory of the only voter of a cluster at metadata.version 3.7.
func staticQuorumDir(t *testing.T, registrations ...records.Record) string {
	t.Helper()
	election := records.NewBatchBuilder(0, 1, 0)
	if err := election.AddControl(&records.LeaderChange{LeaderID: 1, Voters: []int32{1}}); err != nil {
		t.Fatal(err)
	}

	metadata := records.NewBatchBuilder(1, 1, 0)
	level := &records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: kafka37}
	for _, record := range append([]records.Record{level}, registrations...) {
		if err := metadata.Add(record, records.VersionOf(record, kafka37)); err != nil {
			t.Fatal(err)
		}
	}
	return controllerDir(t, []records.Batch{election.Batch(), metadata.Batch()})
}

func TestReleasesBefore39AreRefusedBeforeTheSeal(t *testing.T) {
	for name, test := range map[string]struct {
		registrations []records.Record
		refusal       []string
	}{
		"a broker of 3.8":        {[]records.Record{controllerOf(1, kafka39), brokerOf(kafka38)}, []string{"3.8", "broker 101"}},
		"a voter of 3.7":         {[]records.Record{controllerOf(1, kafka37), brokerOf(kafka39)}, []string{"3.7", "controller 1"}},
		"Confluent Server":       {[]records.Record{&records.FeatureLevel{Name: confluentFeature.Name, Level: 127}}, []string{"Confluent Server"}},
		"3.9 at an older level":  {[]records.Record{controllerOf(1, kafka39), brokerOf(kafka39)}, nil},
		"an upgraded broker":     {[]records.Record{brokerOf(kafka38), brokerOf(kafka39)}, nil},
		"a removed voter of 3.7": {[]records.Record{controllerOf(1, kafka39), controllerOf(2, kafka37)}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			in := &In{Dir: staticQuorumDir(t, test.registrations...), DataDir: filepath.Join(t.TempDir(), "new"), Advertise: "host:1", Yes: true}
			err := cmdtest.Execute(t, in, io.Discard)
			if test.refusal != nil {
				cmdtest.CheckRefused(t, err, test.refusal...)
			} else if err != nil {
				t.Fatal(err)
			}

			_, sealed, err := migrate.ReadIdentity(in.Dir)
			written := datadir.HasIdentity(in.DataDir)
			if migrates := test.refusal == nil; err != nil || sealed != migrates || written != migrates {
				t.Errorf("sealed: %t, written: %t, %v", sealed, written, err)
			}
		})
	}
}

func TestLogOfABrokerIsRecoveredInSpiteOfAnOldBroker(t *testing.T) {
	dir := staticQuorumDir(t, brokerOf(kafka38))
	ofBroker := "version=1\nnode.id=102\ndirectory.id=JEXY6aqzQY-32P5TStzaFg\ncluster.id=" + reusedClusterID + "\n"
	if err := os.WriteFile(filepath.Join(dir, "meta.properties"), []byte(ofBroker), 0o600); err != nil {
		t.Fatal(err)
	}

	in := &In{Dir: dir, DataDir: filepath.Join(t.TempDir(), "new"), NodeID: new(int32(1)), Advertise: "host:1", Yes: true}
	if err := cmdtest.Execute(t, in, io.Discard); err != nil {
		t.Error(err)
	}
}

func TestBackupWithAnOldBrokerIsRestored(t *testing.T) {
	log, err := migrate.OpenApache(staticQuorumDir(t, brokerOf(kafka38)))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	file := filepath.Join(t.TempDir(), "backup")
	if _, err := log.Pack(file, time.Now(), func(int64) {}); err != nil {
		t.Fatal(err)
	}

	restore := &data.Restore{Sources: []string{file}, DataDir: filepath.Join(t.TempDir(), "new"), NodeID: new(int32(1)), Advertise: "host:1", Yes: true}
	if err := cmdtest.Execute(t, restore, io.Discard); err != nil {
		t.Error(err)
	}
}
