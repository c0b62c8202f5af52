package config_test

import (
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
)

func TestImageRefusesTheVariablesOfOtherPrograms(t *testing.T) {
	const controller = "KAFKA_PROCESS_ROLES=controller "
	for variables, want := range map[string]string{
		"KAFKA_PROCESS_ROLES=broker,controller KAFKA_LISTENERS=PLAINTEXT://:9092": "image: apache/kafka",
		"KAFKA_BROKER_ID=1 KAFKA_ZOOKEEPER_CONNECT=zk:2181":                       "image: apache/kafka",
		"KAFKA_CFG_NODE_ID=2 KAFKA_CFG_PROCESS_ROLES=controller":                  "Bitnami",
		controller + "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093":       "Bitnami",
		controller + "KAFKA_CFG_NUM_PARTITIONS=2 KAFKA_ZOOKEEPER_CONNECT=zk:2181": "",
	} {
		t.Run(variables, func(t *testing.T) {
			flags := config.NewFlags()
			flags.Environment = true
			flags.Environ = strings.Fields("YAKT_IMAGE=true KAFKA_YAKT_LOG_FORMAT=json " + variables)
			s, err := config.Load(flags)
			if want != "" {
				cmdtest.CheckRefused(t, err, want)
				if strings.Contains(err.Error(), "PLAINTEXT is") {
					t.Errorf("the advice is followed by other errors: %v", err)
				}
			} else if err != nil {
				t.Error(err)
			}
			if s.LogFormat != "json" {
				t.Errorf("the outcome is logged as %s", s.LogFormat)
			}
		})
	}
}

func TestNewClusterTakesTheIDOfBitnamisVariable(t *testing.T) {
	const theirs, ours = "WfDZB_iWTaO6aToo7TbeRg", "MkU3OEVBNTcwNTJENDM2Qg"
	for variables, want := range map[string]string{"": theirs, "CLUSTER_ID=" + ours: ours} {
		flags := config.NewFlags()
		flags.Environment = true
		flags.Environ = strings.Fields("KAFKA_LOG_DIRS=" + t.TempDir() + " KAFKA_KRAFT_CLUSTER_ID=" + theirs + " " + variables)
		if s, err := config.Load(flags); err != nil || s.ClusterID != want || (len(s.Ignored) > 0) != (want == ours) {
			t.Errorf("%s: the id is %s, and %v is ignored: %v", variables, s.ClusterID, s.Ignored, err)
		}
	}
}

func TestLineEndingIsNoPartOfTheClusterIDUnlessItIsStored(t *testing.T) {
	load := func(dir, variable string) string {
		flags := config.NewFlags()
		flags.Environment = true
		flags.Environ = []string{"KAFKA_LOG_DIRS=" + dir, "CLUSTER_ID=" + variable}
		s, err := config.Load(flags)
		if err != nil {
			t.Fatal(err)
		}
		return s.ClusterID
	}
	for _, ending := range []string{"\r", "\n", "\r\n"} {
		if got := load(t.TempDir(), "orders"+ending); got != "orders" {
			t.Errorf("a new cluster gets the id %q", got)
		}
	}

	for _, stored := range []string{"orders", "orders\r"} {
		settings := cmdtest.SettingsIn(t.TempDir())
		settings.ClusterID = stored
		n, _ := cmdtest.RunNode(t, settings)
		cmdtest.StopNode(t, n)
		if got := load(settings.DataDir, "orders\r"); got != stored {
			t.Errorf("the directory of the cluster %q gets the id %q", stored, got)
		}
	}
}
