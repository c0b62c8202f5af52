package jvm

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestReleaseIsTheNamedOneOrThatOfKafkaHomeOrTheNewestDownload(t *testing.T) {
	for _, variable := range []string{"XDG_CACHE_HOME", "HOME", "LocalAppData"} {
		t.Setenv(variable, t.TempDir())
	}
	expect := func(choice, want string) {
		t.Helper()
		release, err := ChooseRelease(choice)
		if release.Version != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q selects %q, want %q: %v", choice, release.Version, want, err)
		}
	}
	expect("", "download it with `yakt get-kafka`")

	cache, _ := ReleasesDir()
	for folder, version := range map[string]string{"4.1.2": "4.1.2", "4.1.10": "4.1.10", "3.9.1": "3.9.1", "5.0.0": "5.0.0", "unfinished": "4.4.0"} {
		write(t, filepath.Join(cache, folder, "libs", "kafka_2.13-"+version+".jar"), "")
	}
	expect("", "4.1.10")
	expect("4.4.0", "run `yakt get-kafka 4.4.0`")

	t.Setenv("KAFKA_HOME", folderWith(t, "kafka_2.13-4.0.0.jar"))
	expect("", "4.0.0")
	expect("3.9.1", "3.9.1")
	t.Chdir(folderWith(t, "3.9.1/kafka_2.13-4.2.0.jar"))
	expect("3.9.1", "4.2.0")
	expect("missing", "cannot find Kafka")

	t.Setenv("KAFKA_HOME", t.TempDir())
	expect("", "KAFKA_HOME: ")
}
