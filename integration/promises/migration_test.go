package promises

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/fakeapache"
)

// writeMigrations lets a release begin each migration of s.node() that today's program continues, in a folder of its own.
// `migrate out` writes the directory of the Apache controller, so this needs no JVM.
func writeMigrations(t *testing.T, s sample) {
	out := func(folder string) (apache string) {
		sealed := copyDir(t, s.node(), s.path(folder, "sealed"))
		s.release.run(t, "migrate", "out", sealed, "--to", s.path(folder, "apache"), "-c", "1@"+nowhere, "--yes")
		return s.path(folder, "apache", "1")
	}
	out("out")

	apache := out("in")
	s.save(t, "in/identity", readFile(t, apache, "meta.properties"))
	s.release.run(t, "migrate", "in", apache, "-d", s.path("in", "node"), "--yes")
	copyDir(t, s.path("in", "node"), s.path("result"))

	for name, dir := range map[string]string{"apache": out("seal"), "node": copyDir(t, s.node(), s.path("seal", "node"))} {
		s.save(t, "seal/identity-of-"+name, readFile(t, dir, "meta.properties"))
		s.release.run(t, "migrate", "seal", dir)
	}

	must(t, os.Mkdir(s.path("from"), 0o700))
	y := s.release.serveAt(t, s.addr(t, "followed"), copyDir(t, s.node(), newDir(t)), withSecurity...)
	s.release.run(t, "migrate", "in", "--from", y.Addr, "-d", s.path("from", "node"))
	y.Kill()
}

// migration has the checks of what writeMigrations has left.
type migration struct {
	sample
	current program
	// metadata is what the release has served before the migrations.
	metadata string
}

// refuses checks that today's program refuses a command because of a seal.
func (m migration) refuses(t *testing.T, args ...string) {
	t.Helper()
	_, stderr, err := m.current.try(t, args...)
	if err == nil || !regexp.MustCompile("seal|--undo").MatchString(stderr) {
		t.Errorf("yakt %s overlooks the seal: %v\n%s", strings.Join(args, " "), err, stderr)
	}
}

func (m migration) refusesToStart(t *testing.T, dir string) {
	t.Helper()
	m.refuses(t, "server", "-a", harness.FreeAddr(t), "-d", dir, "--config", writeProperties(t, withSecurity))
}

// continues checks that today's program migrates an Apache directory with all its metadata.
func (m migration) continues(t *testing.T, apache string) {
	t.Helper()
	dir := newDir(t)
	m.current.run(t, "migrate", "in", apache, "-d", dir, "--yes")
	if skipped := m.opensMigrated(t, dir); skipped <= 0 {
		t.Errorf("producer ids move by %d, without a range of their own", skipped)
	}
}

// opensMigrated is opensWhole after a migration. It returns the number of skipped producer ids.
func (m migration) opensMigrated(t *testing.T, dir string) int64 {
	t.Helper()
	served := opensWhole(t, m.current, dir, m.metadata,
		regexp.MustCompile(byMigration.String()+`|^\.producerIds\.nextProducerId$`))
	return nextProducerID(t, served) - nextProducerID(t, m.metadata)
}

func nextProducerID(t *testing.T, metadata string) int64 {
	var m struct {
		ProducerIDs struct{ NextProducerID int64 }
	}
	must(t, json.Unmarshal([]byte(metadata), &m))
	return m.ProducerIDs.NextProducerID
}

func (m migration) sealOfMigrateOut(t *testing.T) {
	sealed := m.path("out", "sealed")
	m.refusesToStart(t, sealed)
	m.current.run(t, "migrate", "out", sealed, "--to", m.path("out", "apache"), "--undo")
	opensWhole(t, m.current, sealed, m.metadata, byRestart)
}

func (m migration) sealOfMigrateIn(t *testing.T) {
	apache, dir := m.path("in", "apache", "1"), m.path("in", "node")
	m.refuses(t, "migrate", "in", apache, "-d", newDir(t), "--yes")
	m.current.run(t, "migrate", "in", apache, "-d", dir, "--undo")
	if got, want := readFile(t, apache, "meta.properties"), m.load(t, "in/identity"); got != want {
		t.Errorf("meta.properties is %q after the undo, want %q", got, want)
	}
	m.continues(t, apache)
}

func (m migration) sealOfMigrateSeal(t *testing.T) {
	for name, sealed := range map[string]string{"apache": m.path("seal", "apache", "1"), "node": m.path("seal", "node")} {
		for _, sealAgain := range []bool{false, true} {
			dir := copyDir(t, sealed, newDir(t))
			if sealAgain {
				m.current.run(t, "migrate", "seal", dir)
			}
			if name == "node" {
				m.refusesToStart(t, dir)
			}
			m.current.run(t, "migrate", "seal", dir, "--undo")
			if got, want := readFile(t, dir, "meta.properties"), m.load(t, "seal/identity-of-"+name); got != want {
				t.Errorf("meta.properties is %q after the undo, want %q", got, want)
			}
			if name == "node" && sealAgain {
				opensWhole(t, m.current, dir, m.metadata, byRestart)
			}
		}
	}
}

// resultOfMigrateIn also covers old-controllers.json: only that note has the old address.
func (m migration) resultOfMigrateIn(t *testing.T) {
	dir := m.path("result")
	note, old := filepath.Join(dir, "old-controllers.json"), harness.FreeAddr(t)
	text := strings.ReplaceAll(readFile(t, note), nowhere, old)
	if !m.isLive() { // The note ends the probes after 30 days.
		text = regexp.MustCompile(`"\d{4}-\d\d-\d\dT`).ReplaceAllString(text, `"2200-01-01T`)
	}
	must(t, os.WriteFile(note, []byte(text), 0o600))

	if skipped := m.opensMigrated(t, dir); skipped < 0 {
		t.Errorf("%d producer ids would be used again", -skipped)
	}

	fakeapache.Start(t, old, kmsg.Vote)
	y := m.current.serve(t, dir, withSecurity...)
	harness.Eventually(t, waitTimeout, "the node finds the old controller", func() error {
		if page, err := y.Get("/metrics"); !strings.Contains(string(page), "\nyakt_old_controllers 1\n") {
			return fmt.Errorf("yakt_old_controllers is not 1 (error: %v)", err)
		}
		return nil
	})
}

// copyOfMigrateIn loses all old controllers after the released program has copied their log. Only
// followed.json tells today's program that there is nobody to wait for.
func (m migration) copyOfMigrateIn(t *testing.T) {
	dir := m.path("from", "node")
	m.current.run(t, "migrate", "in", "--from", m.addr(t, "followed"), "-d", dir, "--yes", "--accept-loss")
	// The copied log has the address of the followed node, which another process may own by now.
	must(t, os.Remove(filepath.Join(dir, "old-controllers.json")))
	opensWhole(t, m.current, dir, m.metadata, byLoss)
}
