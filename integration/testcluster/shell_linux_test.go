package testcluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestDevStartsInAnyShell has no usable locale, accents in all paths, and options that are meant for other Java programs.
func TestDevStartsInAnyShell(t *testing.T) {
	tier.Soak(t, "dev")
	home := filepath.Join(harness.TempDir(t), "josé 100%p")
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(apache.LibsFor(t, apache.Current), filepath.Join(home, "libs")); err != nil {
		t.Fatal(err)
	}
	env := []string{
		"KAFKA_HOME=" + home, "XDG_CACHE_HOME=" + home, "LC_ALL=xx_XX.UTF-8",
		"JAVA_TOOL_OPTIONS=-XX:+UseG1GC", "JDK_JAVA_OPTIONS=-javaagent:missing.jar", "_JAVA_OPTIONS=-Xms2g",
		"KAFKA_OPTS=-Djava.security.auth.login.config=missing.conf", "YAKT_DEV_JAVA_OPTIONS=-Xlog:gc:gc.log",
	}

	dir := filepath.Join(home, "größe")
	dev := startDev(t, dir, env, "--brokers", "1")
	awaitOutput(t, dev, "  bootstrap ")
	if err := dev.Stop(jvmTimeout); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(read(t, dir, "broker-101", "gc.log"), "Using Serial") {
		t.Error("the broker has another collector")
	}
	if archives, _ := filepath.Glob(filepath.Join(home, "yakt", "classes", "*.jsa")); len(archives) != 1 {
		t.Errorf("the cache has the archives %q:\n%s", archives, dev.Output())
	}
}
