package shadow

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/shadowtoken"
	"yakt/httpapi"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// followSecured returns the command for a shadow of a new cluster that demands certificates.
func followSecured(t *testing.T) Follow {
	ca := harness.NewCA(t)
	_, addr := cmdtest.RunNode(t, cmdtest.Settings(t, cmdtest.SecureFile(t, ca), "-d", t.TempDir()))

	c := follow(t, addr)
	c.CommandConfig = filepath.Join(t.TempDir(), "shadow.properties")
	lines := append(ca.Stores(t, "shadow"), "security.protocol=SSL")
	if err := os.WriteFile(c.CommandConfig, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

// switchAccount gives the test the files of an account that has never run a shadow. It returns that account's folder.
func switchAccount(t *testing.T) string {
	home := t.TempDir()
	for _, variable := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(variable, home)
	}
	return home
}

// banners passes on each text that a shadow prints.
type banners chan string

func (b banners) Write(text []byte) (int, error) {
	b <- string(text)
	return len(text), nil
}

// runUntilReady starts a shadow. It returns the token in its link, and a function that stops it.
func runUntilReady(t *testing.T, c Follow) (token string, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	banner, done := make(banners, 1), make(chan error, 1)
	go func() { done <- c.Serve(ctx, noLog, banner) }()

	select {
	case err := <-done:
		t.Fatalf("the shadow has ended: %v", err)
	case text := <-banner:
		_, link, _ := strings.Cut(text, "http://"+c.Addr+"/#token=")
		token, _, _ = strings.Cut(link, "\n")
	}
	return token, func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func expectStatus(t *testing.T, addr, token, path string, want int) {
	t.Helper()
	resp, err := (&harness.Yakt{Addr: addr, Token: token}).Do("GET", path, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != want {
		t.Errorf("%s with the token %q: %s, want %d", path, token, resp.Status, want)
	}
}

func runReport(t *testing.T, addr string) error {
	return cmdtest.Execute(t, &Report{Flags: client.Flags{Server: addr, Timeout: time.Minute}}, io.Discard)
}

func TestShadowOfASecuredClusterDemandsItsToken(t *testing.T) {
	tier.Gate(t)
	switchAccount(t)
	c := followSecured(t)
	token, stop := runUntilReady(t, c)
	defer stop()

	paths := []string{"/metrics", "/v1/shadow", "/v1/users/", "/debug/pprof/heap"}
	for _, route := range httpapi.New(httpapi.Config{}).Routes() {
		paths = append(paths, strings.Fields(route)[1])
	}
	for _, path := range paths {
		switch path {
		case "/livez", "/readyz", "/":
			expectStatus(t, c.Addr, "", path, http.StatusOK)
		case "/page/{file}":
			expectStatus(t, c.Addr, "", "/page/main.js", http.StatusOK)
			expectStatus(t, c.Addr, "", "/page/../v1/users", http.StatusNotFound)
		default:
			expectStatus(t, c.Addr, "", path, http.StatusUnauthorized)
			expectStatus(t, c.Addr, "x"+token, path, http.StatusUnauthorized)
		}
	}
	expectStatus(t, c.Addr, token, "/v1/users", http.StatusOK)

	if err := runReport(t, c.Addr); err != nil {
		t.Errorf("a command of the shadow's account: %v", err)
	}
	withSCRAM := filepath.Join(t.TempDir(), "scram.properties")
	login := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n" +
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="a" password="b";`
	if err := os.WriteFile(withSCRAM, []byte(login), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("YAKT_COMMAND_CONFIG", withSCRAM)
	if err := runReport(t, c.Addr); err != nil {
		t.Errorf("a command with the cluster's login: %v", err)
	}

	switchAccount(t)
	cmdtest.CheckRefused(t, runReport(t, c.Addr), shadowtoken.Variable)
	t.Setenv(shadowtoken.Variable, token)
	if err := runReport(t, c.Addr); err != nil {
		t.Errorf("a command with the token: %v", err)
	}
}

func TestOnlyTheTokenOfTheLinkOutlastsARestart(t *testing.T) {
	tier.Gate(t)
	switchAccount(t)
	c := followSecured(t)
	token, stop := runUntilReady(t, c)

	cache, _ := os.UserCacheDir()
	published, _ := filepath.Glob(filepath.Join(cache, "yakt", "*"))
	if len(published) != 1 {
		t.Fatalf("the commands have the files %q", published)
	}
	for _, file := range []string{published[0], filepath.Join(c.DataDir, shadowtoken.File)} {
		if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 && runtime.GOOS != "windows" {
			t.Errorf("%s is not only for its owner: %v, %v", file, info, err)
		}
	}
	content, _ := os.ReadFile(published[0])
	ofCommands := strings.TrimSpace(string(content))
	expectStatus(t, c.Addr, ofCommands, "/v1/users", http.StatusOK)

	stop()
	if _, err := os.Stat(published[0]); err == nil {
		t.Error("a stopped shadow has left the commands' token")
	}
	_, stop = runUntilReady(t, c)
	defer stop()
	expectStatus(t, c.Addr, token, "/v1/users", http.StatusOK)
	expectStatus(t, c.Addr, ofCommands, "/v1/users", http.StatusUnauthorized)
}

func TestNoAuthenticationTurnsTheTokenOff(t *testing.T) {
	tier.Gate(t)
	c := followSecured(t)
	c.NoAuthentication = true
	token, stop := runUntilReady(t, c)
	defer stop()
	expectStatus(t, c.Addr, token, "/v1/users", http.StatusOK)
	if token != "" {
		t.Errorf("the link has the token %q", token)
	}
}
