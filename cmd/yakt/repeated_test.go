package main

import (
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
)

func TestEachFlagSaysWhatItsRepetitionMeans(t *testing.T) {
	// These commands only read, or run a server.
	withoutTargets := []string{
		"server", "dev", "config", "probe", "signpost", "shadow follow", "shadow report", "migrate check", "backup", "export", "events",
		"topics list", "acls list", "acls check", "quotas list", "reassign list", "diff", "manifests", "get-kafka",
		"groups list", "groups describe",
	}
	// These flags say how a change is made, or give its new value.
	lastWins := []string{
		"server", "timeout", "command-config", "partitions", "replicas", "release-version", "password-file", "iterations",
		"plan", "rate", "disk-limit", "node-id", "advertise", "listener-name", "rollback-file",
		"listener", "bootstrap-server", "save", "create",
	}

	found := map[string][]string{}
	for _, command := range newParser().Model.Leaves(false) {
		path := command.Path()
		for _, flag := range command.Flags {
			switch {
			case flag.IsSlice(), flag.IsBool():
			case slices.Contains(targetFlags[path], flag.Name):
				found[path] = append(found[path], flag.Name)
			case !slices.Contains(withoutTargets, path) && !slices.Contains(lastWins, flag.Name):
				t.Errorf("%s --%s: add it to targetFlags if it names what to change, and otherwise to this test", path, flag.Name)
			}
		}
	}
	for path, names := range targetFlags {
		if !slices.Equal(found[path], names) {
			t.Errorf("targetFlags has %q for %s, but only %q take one value", names, path, found[path])
		}
	}
}

func TestRepeatedTargetIsHonouredOrRefused(t *testing.T) {
	for _, line := range []string{
		"quotas set --user a --user b producer_byte_rate=1", "quotas delete --client a --client-id=b", "restore f -d a --data-dir b",
		"users delete a --mechanism x --mechanism y", "reassign start --file a --file b", "elect --broker 1 --broker 2",
	} {
		_, err := parsed(strings.Fields(line))
		cmdtest.CheckRefused(t, err, "is repeated")
	}

	for line, want := range map[string]string{
		"quotas delete --user a --client-id b --server x:1 --server y:1 --yes --yes": "server y:1",

		"quotas --user a --user b": "user b", "topics create t -p 1 -p 2": "partitions 2",
		"rebalance --topics a --topics b": "topics [a b]", "policy try --dead 1 --dead 2": "dead [1 2]",
	} {
		name, value, _ := strings.Cut(want, " ")
		if got, err := parsed(strings.Fields(line)); err != nil || got[name] != value {
			t.Errorf("%s: got %v, %v; want %s", line, got, err, want)
		}
	}
}
