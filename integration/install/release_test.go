package install

import (
	"debug/buildinfo"
	"debug/elf"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// unpack unpacks the archive for this machine and returns its folder.
func unpack(t *testing.T) string {
	t.Helper()
	dir := harness.TempDir(t)
	run(t, dir, "tar", "-xzf", artifact(t, platform+".tar.gz"), "--strip-components=1")
	return dir
}

// checkProgram runs a controller with a broker.
func checkProgram(t *testing.T, program string) {
	t.Helper()
	checkVersion(t, run(t, "", program, "--version"))
	addr, dir := harness.FreeAddr(t), harness.TempDir(t)
	cmd := command(program, "-a", addr)
	cmd.Dir = dir
	checkBroker(t, harness.Attach(t, harness.StartProcess(t, "yakt", cmd), addr, dir))
}

// checkStatic checks that a program needs no shared library.
func checkStatic(t *testing.T, program string) {
	t.Helper()
	file, err := elf.Open(program)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if libraries, err := file.ImportedLibraries(); err != nil || len(libraries) > 0 {
		t.Errorf("the program needs the libraries %v: %v", libraries, err)
	}
}

func TestArchiveHasAStaticProgramAndItsLicenses(t *testing.T) {
	tier.Soak(t, "packages")
	run(t, filepath.Join(release(t), "dist"), "sha256sum", "--check", "--strict", "checksums.txt")
	dir := unpack(t)
	program := filepath.Join(dir, "yakt")
	checkVersion(t, run(t, "", program, "--version"))
	mustContain(t, run(t, dir, "sh", "-c", "PATH= java-home/bin/java -version 2>&1"), "Kafka's dedicated controllers")
	checkStatic(t, program)
	info, err := buildinfo.ReadFile(program)
	if err != nil || len(info.Deps) == 0 {
		t.Fatalf("the program names no dependencies: %v", err)
	}
	notices := read(t, filepath.Join(dir, "THIRD-PARTY.txt"))
	for _, m := range info.Deps {
		row := regexp.MustCompile("(?m)^" + regexp.QuoteMeta(m.Path) + " +" + regexp.QuoteMeta(m.Version) + ` +\w`)
		if !row.MatchString(notices) || !strings.Contains(notices, "\n==== "+m.Path+": ") {
			t.Errorf("THIRD-PARTY.txt lacks %s or its license", m.Path)
		}
	}
	mustContain(t, read(t, filepath.Join(dir, "man", "yakt.1")), ".TH YAKT 1", "yakt topics create")
	const complete = `source completion/yakt.bash; COMP_WORDS=(./yakt quorum tr); COMP_CWORD=2; _yakt; echo $COMPREPLY`
	if got := run(t, dir, "bash", "-c", complete); got != "transfer" {
		t.Errorf("bash completes `yakt quorum tr` to %q", got)
	}
}

func TestArchiveHasTheFolderYakttest(t *testing.T) {
	tier.Soak(t, "packages")
	run(t, "", "diff", "--recursive", filepath.Join(release(t), "integration", "yakttest"), filepath.Join(unpack(t), "yakttest"))
}

func TestLinksResolveInTheArchive(t *testing.T) {
	tier.Soak(t, "packages")
	checkLinks(t, unpack(t))
}

func TestArchiveInstallsAsTheManualSays(t *testing.T) {
	tier.Soak(t, "packages")
	m := newMachine(t)
	dir := harness.TempDir(t)
	run(t, dir, "cp", artifact(t, platform+".tar.gz"), ".")

	commands := manual(t, "install/package.md", "Archive", 0, "linux_amd64", platform, "sudo ", "")
	checkVersion(t, m.sh(t, "cd "+dir+"; PATH=/usr/local/bin:$PATH\n"+commands))
}

func TestZshAndFishComplete(t *testing.T) {
	tier.Soak(t, "packages")
	dir := unpack(t)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	// zsh only completes on a terminal. After the tab, the script turns the line into a print command.
	const zsh = `zmodload zsh/zpty; zpty z zsh -f -i
		zpty -w z 'bindkey -e; autoload -U compinit; compinit -D -u; eval "$(yakt completion zsh)"'
		zpty -w z $'yakt quorum tr\t\C-aprint $((6*7))= '
		zpty -r z line $'*42=*\n'; print -r -- ${line##*42=}`
	mustContain(t, run(t, dir, "timeout", "120", "zsh", "-fc", zsh), "yakt quorum transfer")
	const fish = `yakt completion fish | source; complete -C 'yakt quorum tr'`
	mustContain(t, run(t, dir, "fish", "--no-config", "-c", fish), "transfer")
}

func TestUnpackedArchiveServesABroker(t *testing.T) {
	tier.Soak(t, "packages")
	checkProgram(t, filepath.Join(unpack(t), "yakt"))
}

func TestGoInstallServesABroker(t *testing.T) {
	tier.Soak(t, "packages")
	bin := harness.TempDir(t)
	t.Setenv("GOBIN", bin)
	dir := clone(t, harness.TempDir(t))
	t.Setenv("CGO_ENABLED", "1") // the default on a machine with a C compiler
	run(t, dir, "sh", "-ec", manual(t, "install/package.md", "Go", 0, "install", "install -buildvcs=true"))
	checkStatic(t, filepath.Join(bin, "yakt"))
	checkProgram(t, filepath.Join(bin, "yakt"))
}

func TestSourceArchiveKnowsItsCommit(t *testing.T) {
	tier.Soak(t, "packages")
	dir := harness.SourceOf(t, "HEAD")
	t.Setenv("CGO_ENABLED", "0") // with -trimpath, the packages of the release are in Go's cache
	checkVersion(t, run(t, dir, "go", "run", "-trimpath", "./cmd/yakt", "--version"))
}

// imageLayers builds the image from the release in a clone, and returns the digests of its layers. It uses buildah, which
// unlike Docker can give the files a fixed time.
func imageLayers(t *testing.T, dir string) string {
	t.Helper()
	store := harness.TempDir(t)
	buildah := func(words ...string) string {
		t.Helper()
		flags := []string{"buildah", "--storage-driver", "vfs", "--root", store + "/images", "--runroot", store + "/run"}
		return run(t, dir, append(flags, words...)...)
	}
	buildah("build", "--isolation", "chroot", "--format", "docker", "--timestamp", "0", "-t", "yakt", ".")
	return buildah("inspect", "--type", "image", "--format", "{{.OCIv1.RootFS.DiffIDs}}", "yakt")
}

func TestTwoReleasesOfOneCommitAreIdentical(t *testing.T) {
	tier.Soak(t, "packages")
	first := read(t, filepath.Join(release(t), "dist", "checksums.txt"))
	mustContain(t, first, "linux_amd64.tar.gz", "linux_arm64.tar.gz", "darwin_amd64.tar.gz", "darwin_arm64.tar.gz",
		"windows_amd64.zip", "amd64.deb", "arm64.deb", "amd64.rpm", "arm64.rpm", "THIRD-PARTY.txt")
	t.Setenv("TZ", "Asia/Tokyo")
	other := buildRelease(t, filepath.Join(harness.TempDir(t), "elsewhere"))
	if second := read(t, filepath.Join(other, "dist", "checksums.txt")); first != second {
		t.Errorf("first:\n%s\nsecond:\n%s", first, second)
	}
	if os.Geteuid() == 0 {
		if a, b := imageLayers(t, release(t)), imageLayers(t, other); a != b {
			t.Errorf("the images have the layers %s and %s", a, b)
		}
	}
}
