package shadow

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

var noLog = slog.New(slog.DiscardHandler)

func follow(t *testing.T, server string) Follow {
	return Follow{Flags: client.Flags{Server: server, Timeout: time.Minute}, DataDir: t.TempDir(), Addr: harness.FreeAddr(t)}
}

func start(t *testing.T, c Follow) {
	done := make(chan error)
	go func() { done <- c.Serve(t.Context(), noLog, io.Discard) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestReportCountsTheTopicsOutsideTheGuarantee(t *testing.T) {
	tier.Gate(t)
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	cmdtest.NewCluster(t, 1, n).Send("POST", "/v1/topics", `{"name": "orders"}`)
	c := follow(t, addr)
	start(t, c)

	const count = "1 of 1 topic is outside the guarantee"
	harness.WaitForAnswer(t, http.DefaultClient, "GET", "http://"+c.Addr+"/v1/shadow", count)
	var text strings.Builder
	err := cmdtest.Execute(t, &Report{Flags: client.Flags{Server: c.Addr, Timeout: time.Minute}}, &text)
	if err != nil || !strings.Contains(text.String(), count) {
		t.Errorf("got %v and\n%s", err, text.String())
	}
}

func TestShadowServesReadsAndRefusesChanges(t *testing.T) {
	tier.Gate(t)
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	c := follow(t, addr)
	start(t, c)
	expect := func(method, path, want string) {
		harness.WaitForAnswer(t, http.DefaultClient, method, "http://"+c.Addr+path, want)
	}

	expect("GET", "/v1/health", `"verdict":"ok"`)
	expect("GET", "/v1/health", "SHADOW_UNCHECKED")
	expect("GET", "/metrics", `yakt_shadow_decisions_total{kind="fencing",verdict="differs"} 0`)
	expect("GET", "/metrics", "\nyakt_shadow_offset ") // The alert rules recognize a shadow by this series.
	expect("GET", "/metrics", "\nyakt_topics_outside_guarantee ")
	expect("GET", "/v1/goals", "This is a shadow")
	for _, path := range strings.Fields("topics brokers acls quotas policies events can-stop?ids=1") {
		expect("GET", "/v1/"+path, "200 OK")
	}
	expect("GET", "/openapi.json", "/v1/shadow")
	for _, route := range httpapi.New(httpapi.Config{}).Routes() {
		method, path, _ := strings.Cut(route, " ")
		switch {
		case method != "GET":
			expect(method, path, "This is a shadow, which changes nothing")
		case strings.Contains(path, "{timestamp}"):
			expect(method, path, "This is a shadow, which keeps no records")
		}
	}

	second := c
	second.Addr = "127.0.0.1:0"
	cmdtest.CheckRefused(t, second.Serve(t.Context(), noLog, io.Discard), "a directory of its own")
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Report{Flags: c.Flags}, io.Discard), "`yakt shadow`", c.Server)

	cmdtest.StopNode(t, n)
	expect("GET", "/v1/health", "QUORUM_UNKNOWN")
	expect("GET", "/readyz", "cannot follow the log")
	var text strings.Builder
	err := cmdtest.Execute(t, &Report{Flags: client.Flags{Server: c.Addr, Timeout: time.Minute}}, &text)
	for _, want := range []string{"YAKt leads this cluster", "cannot follow the log", "Never seen", "cannot prove"} {
		if err != nil || !strings.Contains(text.String(), want) {
			t.Errorf("the report lacks %q: %v\n%s", want, err, &text)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	dir := t.TempDir()
	_, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(dir))
	for want, edit := range map[string]func(*Follow){
		"add --server":                     func(c *Follow) { c.Server = "" },
		"set --server to a running":        func(c *Follow) { c.Server = harness.FreeAddr(t) },
		"correct --server or --cluster-id": func(c *Follow) { c.ClusterID = "other" },
		"--no-authentication":              func(c *Follow) { c.Addr = "0.0.0.0:0" },
		"choose another --addr":            func(c *Follow) { c.Addr = addr },
		"a broker or a controller":         func(c *Follow) { c.DataDir = filepath.Join(dir, "shadow") },
		"move that folder away":            func(c *Follow) { _ = os.Mkdir(filepath.Join(c.DataDir, "history"), 0o700) },
	} {
		c := follow(t, addr)
		edit(&c)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		cmdtest.CheckRefused(t, c.Serve(ctx, noLog, io.Discard), want)
		cancel()
	}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Report{Dir: &dir}, io.Discard), "belongs to YAKt")
}

func TestClientsNeedACertificateIfTheFileSaysSo(t *testing.T) {
	_, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	secured := harness.NewSecured(t, "mtls")
	properties, err := os.ReadFile(secured.File("admin"))
	if err != nil {
		t.Fatal(err)
	}
	c := follow(t, addr)
	c.TLSConfig = secured.File("shadow")
	if err := os.WriteFile(c.TLSConfig, append(properties, "\nssl.client.auth=required"...), 0o600); err != nil {
		t.Fatal(err)
	}
	start(t, c)

	as := func(user string) *http.Client {
		return &http.Client{Transport: &http.Transport{TLSClientConfig: secured.Client(t, user), DisableKeepAlives: true}}
	}
	harness.WaitForAnswer(t, as("alice"), "GET", "https://"+c.Addr+"/v1/shadow", "200 OK")
	for _, scheme := range []string{"https", "http"} {
		if resp, err := as("").Get(scheme + "://" + c.Addr + "/v1/shadow"); err == nil && resp.StatusCode == http.StatusOK {
			t.Errorf("%s works without a certificate", scheme)
		}
	}
}
