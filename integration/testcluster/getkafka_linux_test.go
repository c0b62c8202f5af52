package testcluster

// This file tests `yakt get-kafka` against a mirror on loopback.

import (
	"crypto/sha512"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/yakttest"
)

// TestGetKafkaSurvivesAKillAndFeedsBothClusters packs Kafka's jars as a release, and builds the program with that checksum.
func TestGetKafkaSurvivesAKillAndFeedsBothClusters(t *testing.T) {
	tier.Soak(t, "dev")
	name := "kafka_2.13-" + apache.Current
	pack := exec.Command("tar", "-ch", "-I", "gzip -1", "--transform", "s,^,"+name+"/,", "libs")
	pack.Dir = filepath.Dir(apache.LibsFor(t, apache.Current))
	archive, err := pack.Output()
	if err != nil {
		t.Fatal(err)
	}
	released, program := harness.Binary(t), buildWithChecksums(t, fmt.Sprintf("%x  %s.tgz\n", sha512.Sum512(archive), name))

	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", fmt.Sprint(len(archive)))
		if strings.HasPrefix(r.URL.Path, "/hangs/") {
			w.Write(archive[:len(archive)*3/4])
			<-r.Context().Done()
			return
		}
		w.Write(archive)
	}))
	t.Cleanup(mirror.Close)
	cache := harness.TempDir(t)
	t.Setenv("XDG_CACHE_HOME", cache)
	get := func(program, path string) *harness.Process {
		return harness.StartProcess(t, "yakt get-kafka", exec.Command(program, "get-kafka", "--mirror", mirror.URL+path))
	}
	options := yakttest.Options{Binary: released, RealBrokers: true, Brokers: 1}

	refused := get(released, "/")
	if err := refused.Wait(jvmTimeout); err == nil || !strings.Contains(refused.Output().String(), "is not Apache's release") {
		t.Fatalf("the program with the real checksums ends with %v:\n%s", err, refused.Output())
	}
	first := get(program, "/hangs")
	awaitOutput(t, first, " 70 %")
	second := get(program, "/")
	awaitOutput(t, second, "Waiting for another download")
	if got := fatalMessage(t, func(t testing.TB) { yakttest.Start(t, options) }); !strings.Contains(got, "`yakt get-kafka`") {
		t.Errorf("without Kafka, a test ends with %q", got)
	}
	first.Kill()
	if err := second.Wait(jvmTimeout); err != nil {
		t.Fatalf("the second download ends with %v:\n%s", err, second.Output())
	}
	t.Log(second.Output())

	mirror.Close()
	var result struct{ Version, Dir string }
	output, err := exec.Command(released, "get-kafka", "--json", "--mirror", mirror.URL).Output()
	if err != nil || json.Unmarshal(output, &result) != nil || result.Dir != filepath.Join(cache, "yakt", "kafka", apache.Current) {
		t.Fatalf("without a mirror, the result is %s: %v", output, err)
	}
	if entries, _ := os.ReadDir(filepath.Dir(result.Dir)); len(entries) != 2 {
		t.Errorf("the cache has %v, want the release and the lock", entries)
	}

	t.Run("yakttest", func(t *testing.T) {
		client := connect(t, yakttest.Start(t, options), kgo.AllowAutoTopicCreation())
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
			t.Error(err)
		}
	})
	awaitOutput(t, startDev(t, harness.TempDir(t), nil, "--brokers", "1", "--kafka", result.Version), "  bootstrap ")
}

// buildWithChecksums returns the program with another table of releases.
func buildWithChecksums(t *testing.T, table string) string {
	dir := harness.TempDir(t)
	checksums, overlay, program := filepath.Join(dir, "checksums.txt"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "yakt")
	replacement := fmt.Sprintf(`{"Replace": {%q: %q}}`, filepath.Join(root, "cmd/internal/download/checksums.txt"), checksums)
	for path, text := range map[string]string{checksums: table, overlay: replacement} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if output, err := harness.Go(root, "build", "-overlay", overlay, "-o", program, "./cmd/yakt").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, output)
	}
	return program
}
