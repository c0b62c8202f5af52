package node_test

import (
	"bytes"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/image"
	"yakt/integration/harness"
)

func TestOnlyANewClusterGetsTheChosenFeatures(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		for warnings, share := range []string{"share.version=2", "share.version=0"} {
			var out bytes.Buffer
			s := cmdtest.Settings(t, "", "-d", dir, "--metadata-version=4.1-IV1", "--feature", share,
				"--feature=eligible.leader.replicas.version=0", "--feature=transaction.version=1", "--feature=kraft.version=1")
			n, err := startOnPipe(t, s, harness.NewPipeListener(), slog.New(slog.NewTextHandler(&out, nil)))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second) // virtual time: the node leads and has replayed its log
			img := n.Controller().Image()
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
			want := map[string]int16{"metadata.version": 27, "group.version": 1, "share.version": 2, "transaction.version": 1}
			if got := maps.Collect(img.Features()); !maps.Equal(got, want) {
				t.Errorf("with %s the features are %v, want %v", share, got, want)
			}
			if _, ok := img.Config(image.ConfigBroker, "", "min.insync.replicas"); ok {
				t.Error("a cluster without eligible leader replicas overrides min.insync.replicas of its brokers")
			}
			if strings.Count(out.String(), "--feature ignored") != warnings {
				t.Errorf("with %s, want %d warnings:\n%s", share, warnings, &out)
			}
		}
	})
}
