package promises

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/fakeapache"
)

// migration has the tests in which the released program begins a migration and today's continues
// it. `migrate out` writes the directory of the Apache controller, so they need no JVM.
type migration struct {
	old, current program
	original     stored
}

// out returns a copy of the original directory that the released program has migrated and sealed,
// and the directory of the Apache controller.
func (m migration) out(t *testing.T) (sealed, apache string) {
	sealed, to := m.original.copied(t).dir, newDir(t)
	m.old.run(t, "migrate", "out", sealed, "--to", to, "-c", "1@"+m.original.addr, "--yes")
	return sealed, filepath.Join(to, "1")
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
	served := opensWhole(t, m.current, dir, m.original.metadata,
		regexp.MustCompile(byMigration.String()+`|^\.producerIds\.nextProducerId$`))
	return nextProducerID(t, served) - nextProducerID(t, m.original.metadata)
}

func nextProducerID(t *testing.T, metadata string) int64 {
	var m struct {
		ProducerIDs struct{ NextProducerID int64 }
	}
	must(t, json.Unmarshal([]byte(metadata), &m))
	return m.ProducerIDs.NextProducerID
}

func (m migration) sealOfMigrateOut(t *testing.T) {
	sealed, apache := m.out(t)
	m.refusesToStart(t, sealed)
	m.current.run(t, "migrate", "out", sealed, "--to", filepath.Dir(apache), "--undo")
	opensWhole(t, m.current, sealed, m.original.metadata, byRestart)
}

func (m migration) sealOfMigrateIn(t *testing.T) {
	_, apache := m.out(t)
	identity, dir := readFile(t, apache, "meta.properties"), newDir(t)
	m.old.run(t, "migrate", "in", apache, "-d", dir, "--yes")
	m.refuses(t, "migrate", "in", apache, "-d", newDir(t), "--yes")
	m.current.run(t, "migrate", "in", apache, "-d", dir, "--undo")
	if got := readFile(t, apache, "meta.properties"); got != identity {
		t.Errorf("meta.properties is %q after the undo, want %q", got, identity)
	}
	m.continues(t, apache)
}

func (m migration) sealOfMigrateSeal(t *testing.T) {
	_, apache := m.out(t)
	node := m.original.copied(t).dir
	for _, dir := range []string{apache, node} {
		identity := readFile(t, dir, "meta.properties")
		for _, sealAgain := range []bool{false, true} {
			m.old.run(t, "migrate", "seal", dir)
			if sealAgain {
				m.current.run(t, "migrate", "seal", dir)
			}
			if dir == node {
				m.refusesToStart(t, dir)
			}
			m.current.run(t, "migrate", "seal", dir, "--undo")
			if got := readFile(t, dir, "meta.properties"); got != identity {
				t.Errorf("meta.properties is %q after the undo, want %q", got, identity)
			}
		}
	}
	opensWhole(t, m.current, node, m.original.metadata, byRestart)
}

// resultOfMigrateIn also covers old-controllers.json: only that note has the old address.
func (m migration) resultOfMigrateIn(t *testing.T) {
	_, apache := m.out(t)
	dir := newDir(t)
	m.old.run(t, "migrate", "in", apache, "-d", dir, "--yes")
	if skipped := m.opensMigrated(t, dir); skipped < 0 {
		t.Errorf("%d producer ids would be used again", -skipped)
	}

	fakeapache.Start(t, m.original.addr, kmsg.Vote)
	y := m.current.serve(t, dir, withSecurity...)
	harness.Eventually(t, patience, "the node finds the old controller", func() error {
		if page, err := y.Get("/metrics"); !strings.Contains(string(page), "\nyakt_old_controllers 1\n") {
			return fmt.Errorf("yakt_old_controllers is not 1 (error: %v)", err)
		}
		return nil
	})
}

// copyOfMigrateIn loses all old controllers after the released program has copied their log. Only
// followed.json tells today's program that there is nobody to wait for.
func (m migration) copyOfMigrateIn(t *testing.T) {
	y := m.old.serve(t, m.original.copied(t).dir, withSecurity...)
	dir := newDir(t)
	m.old.run(t, "migrate", "in", "--from", y.Addr, "-d", dir)
	y.Kill()
	m.current.run(t, "migrate", "in", "--from", y.Addr, "-d", dir, "--yes", "--accept-loss")
	opensWhole(t, m.current, dir, m.original.metadata, byLoss)
}
