package config_test

import (
	"testing"

	"yakt/cmd/internal/cmdtest"
)

func TestWrongFeaturesOfANewClusterAreRefused(t *testing.T) {
	for entry, want := range map[string]string{
		"share.version":                      "write NAME=LEVEL",
		"share.version=x":                    `--feature "share.version=x"`,
		"share.version=-1":                   `--feature "share.version=-1"`,
		"share.version=3":                    `--feature "share.version=3"`,
		"shares.version=1":                   "unknown; Kafka has eligible.leader.replicas.version, group.version",
		"group.version=1":                    "remove one of them",
		"metadata.version=21":                "use --metadata-version",
		"kraft.version=0":                    "kraft.version=1",
		"eligible.leader.replicas.version=1": "4.0-IV1 or later",
	} {
		_, err := cmdtest.ParseSettings(t, "", "--metadata-version=3.9-IV0", "--feature=group.version=0", "--feature", entry)
		cmdtest.CheckRefused(t, err, want)
	}
}
