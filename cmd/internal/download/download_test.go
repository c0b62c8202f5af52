package download

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha512"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"yakt/cmd/jvm"
	_ "yakt/integration/harness/testenv"
	"yakt/records"
)

const top = "kafka_2.13-4.4.0"

var (
	serverJar = tar.Header{Name: top + "/libs/kafka_2.13-4.4.0.jar", Mode: 0o644}
	script    = tar.Header{Name: top + "/bin/kafka-topics.sh", Mode: 0o755}
)

// pack returns an archive with empty entries, and a release that has its checksum.
func pack(t *testing.T, entries ...tar.Header) ([]byte, Release) {
	var archive bytes.Buffer
	compressor := gzip.NewWriter(&archive)
	writer := tar.NewWriter(compressor)
	for _, entry := range entries {
		if err := writer.WriteHeader(&entry); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(writer.Close(), compressor.Close()); err != nil {
		t.Fatal(err)
	}
	return archive.Bytes(), Release{Version: "4.4.0", sha512: fmt.Sprintf("%x", sha512.Sum512(archive.Bytes()))}
}

// useEmptyCache gives the test a cache of its own on any system, and returns a directory that contains it.
func useEmptyCache(t *testing.T) string {
	dir := t.TempDir()
	for _, variable := range []string{"XDG_CACHE_HOME", "HOME", "LocalAppData"} {
		t.Setenv(variable, dir)
	}
	return dir
}

// startMirror serves the archive's address on loopback. The mirror's address has a user, a password and a query.
func startMirror(t *testing.T, serve http.HandlerFunc) Mirror {
	routes := http.NewServeMux()
	routes.HandleFunc("GET /kafka/4.4.0/"+top+".tgz", serve)
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	mirror, err := ParseMirror(strings.Replace(server.URL, "//", "//secret-user:secret-password@", 1) + "/kafka/?token=secret")
	if err != nil {
		t.Fatal(err)
	}
	return mirror
}

func serving(content []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.Write(content) }
}

// sendHalf begins a response, and returns the rest of its content.
func sendHalf(w http.ResponseWriter, content []byte) (rest []byte) {
	w.Header().Set("Content-Length", fmt.Sprint(len(content)))
	w.Write(content[:len(content)/2])
	w.(http.Flusher).Flush()
	return content[len(content)/2:]
}

// filesIn returns the names of all files below a directory.
func filesIn(dir string) (names []string) {
	filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, entry.Name())
		}
		return err
	})
	return names
}

func ignore(string) {}

func TestReleaseIsDownloadedOnceAndFound(t *testing.T) {
	useEmptyCache(t)
	archive, release := pack(t, tar.Header{Name: top + "/", Typeflag: tar.TypeDir}, serverJar, script)
	var requests atomic.Int32
	mirror := startMirror(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if _, password, _ := r.BasicAuth(); password == "secret-password" && r.FormValue("token") == "secret" {
			w.Header().Set("Content-Encoding", "gzip")
			w.Write(archive)
		}
	})
	var lines []string
	install := func(wantRequests int32) string {
		t.Helper()
		home, err := release.Install(t.Context(), mirror, func(line string) { lines = append(lines, line) })
		found, findErr := jvm.ChooseRelease("")
		if err != nil || found.Home != home || requests.Load() != wantRequests {
			t.Fatalf("after %d requests, %q was installed (%v), and %q is found (%v)", requests.Load(), home, err, found.Home, findErr)
		}
		return home
	}

	home := install(1)
	if output := strings.Join(lines, "\n"); !strings.Contains(output, "100 % of") || strings.Contains(output, "secret") {
		t.Errorf("the progress is\n%s", output)
	}
	if info, err := os.Stat(filepath.Join(home, "bin", "kafka-topics.sh")); err != nil || info.Mode()&0o100 == 0 {
		t.Errorf("the script cannot be run: %v", err)
	}
	install(1)

	if err := os.RemoveAll(filepath.Join(home, "libs")); err != nil {
		t.Fatal(err)
	}
	install(2)
}

func TestFailedDownloadLeavesNothing(t *testing.T) {
	defer func(limit int64) { maxArchiveBytes = limit }(maxArchiveBytes)
	maxArchiveBytes = 10 << 10
	archive, release := pack(t, serverJar)
	other, _ := pack(t, serverJar, script)

	for name, c := range map[string]struct {
		serve http.HandlerFunc
		want  string
	}{
		"another archive": {serving(other), "is not Apache's release"},
		"a login page":    {serving([]byte("<html>")), "is not Apache's release"},
		"a missing file":  {http.NotFound, "404 Not Found"},
		"no response":     {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "EOF"},
		"a cut":           {func(w http.ResponseWriter, _ *http.Request) { sendHalf(w, archive) }, "the connection was closed after"},
		"a large file":    {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "20000") }, "larger than"},
		"a large stream":  {serving(make([]byte, 20000)), "larger than"},
	} {
		cache := useEmptyCache(t)
		_, err := release.Install(t.Context(), startMirror(t, c.serve), ignore)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
		if left := filesIn(cache); !slices.Equal(left, []string{"lock"}) {
			t.Errorf("%s leaves %q", name, left)
		}
	}
}

func TestDownloadThatStallsOrIsInterruptedEnds(t *testing.T) {
	cache := useEmptyCache(t)
	archive, release := pack(t, serverJar)
	mirror := startMirror(t, func(w http.ResponseWriter, r *http.Request) {
		sendHalf(w, archive)
		<-r.Context().Done()
	})

	ctx, interrupt := context.WithCancel(t.Context())
	_, err := release.Install(ctx, mirror, func(line string) {
		if strings.Contains(line, "% of") {
			interrupt()
		}
	})
	interrupt()
	if err != context.Canceled {
		t.Errorf("the interrupted download ends with %v", err)
	}

	defer func(timeout time.Duration) { stallTimeout = timeout }(stallTimeout)
	stallTimeout = 20 * time.Millisecond
	if _, err := release.Install(t.Context(), mirror, ignore); err == nil || !strings.Contains(err.Error(), "nothing has arrived") {
		t.Errorf("the stalled download ends with %v", err)
	}
	if left := filesIn(cache); !slices.Equal(left, []string{"lock"}) {
		t.Errorf("they leave %q", left)
	}
}

func TestArchiveWithAWrongEntryLeavesNothing(t *testing.T) {
	for _, c := range []struct {
		entry tar.Header
		want  string
	}{
		{tar.Header{Name: top + "/../../outside"}, "is outside"},
		{tar.Header{Name: top + "/libs/../../../../outside"}, "is outside"},
		{tar.Header{Name: "../outside"}, "is outside"},
		{tar.Header{Name: "/outside"}, "is outside"},
		{tar.Header{Name: top + "/link", Typeflag: tar.TypeSymlink, Linkname: ".."}, "neither a file nor a folder"},
		{tar.Header{Name: top + "/link", Typeflag: tar.TypeLink, Linkname: "../lock"}, "neither a file nor a folder"},
		{tar.Header{Name: top + "/libs/kafka_2.13-3.9.1.jar"}, "mixes several releases"},
	} {
		cache := useEmptyCache(t)
		archive, release := pack(t, serverJar, c.entry)
		_, err := release.Install(t.Context(), startMirror(t, serving(archive)), ignore)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.entry.Name, err, c.want)
		}
		if left := filesIn(cache); !slices.Equal(left, []string{"lock"}) {
			t.Errorf("%s leaves %q", c.entry.Name, left)
		}
	}
}

func TestSecondDownloadWaitsForTheFirst(t *testing.T) {
	useEmptyCache(t)
	archive, release := pack(t, serverJar)
	var requests atomic.Int32
	firstHasBegun, secondWaits := make(chan struct{}), make(chan struct{})
	mirror := startMirror(t, func(w http.ResponseWriter, _ *http.Request) {
		rest := sendHalf(w, archive)
		if requests.Add(1) == 1 {
			close(firstHasBegun)
			<-secondWaits
		}
		w.Write(rest)
	})

	var firstErr error
	var first sync.WaitGroup
	first.Go(func() { _, firstErr = release.Install(t.Context(), mirror, ignore) })
	<-firstHasBegun
	if found, err := jvm.ChooseRelease(""); err == nil {
		t.Errorf("%s is found during its download", found.Home)
	}
	letFirstEnd := sync.OnceFunc(func() { close(secondWaits) })
	home, err := release.Install(t.Context(), mirror, func(string) { letFirstEnd() })
	letFirstEnd()
	first.Wait()

	if err := errors.Join(firstErr, err); err != nil || requests.Load() != 1 || !isInstalled(home) {
		t.Errorf("after %d requests, the release has %q: %v", requests.Load(), filesIn(home), err)
	}
}

func TestChecksumsBeginWithTheNewestSupportedRelease(t *testing.T) {
	line := regexp.MustCompile(`^[0-9a-f]{128} \d\.\d\.\d$`)
	all := releases()
	for i, release := range all {
		if !line.MatchString(release.sha512+" "+release.Version) || i > 0 && release.Version >= all[i-1].Version {
			t.Errorf("line %d is malformed, or out of order: %+v", i+1, release)
		}
	}
	if level, _ := jvm.MetadataVersionOf(all[0].name() + ".jar"); level != records.LatestMetadataVersion {
		t.Errorf("Kafka %s lacks the metadata.version %v; add the newest release to checksums.txt", all[0].Version, records.LatestMetadataVersion)
	}

	for choice, want := range map[string]string{"": all[0].Version, "4.1.1": "4.1.1", "4.0": "4.0.1", "3.8.1": "", "4.1.": "", "../4": ""} {
		if got, err := Find(choice); got.Version != want || (err != nil) != (want == "") {
			t.Errorf("%q selects %q, want %q: %v", choice, got.Version, want, err)
		}
	}
}

func TestMistakenMirrorIsRefusedWithoutItsPassword(t *testing.T) {
	for _, address := range []string{"mirror.test/kafka", "ftp://a:secret@mirror.test", "https://a:secret%@mirror.test", "https://mirror.test/k.tgz"} {
		if _, err := ParseMirror(address); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", address, err)
		}
	}
}
