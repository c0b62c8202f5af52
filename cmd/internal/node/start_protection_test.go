package node_test

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/node"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// startOnce starts a node and stops it again. An empty file means no --config.
func startOnce(t *testing.T, dir, file string, args ...string) error {
	t.Helper()
	s := cmdtest.Settings(t, file, append(args, "-d", dir, "-a", "127.0.0.1:0", "--health", "off")...)
	n, err := node.Start(t.Context(), s, node.Options{})
	if err != nil {
		return err
	}
	return n.Close()
}

func TestStartWithLessSecurityIsRefused(t *testing.T) {
	t.Parallel()
	dir, secure := t.TempDir(), cmdtest.SecureFile(t, harness.NewCA(t))
	for i, step := range []struct {
		file, flag string
		refusal    []string
	}{
		{file: ""},
		{file: secure + cmdtest.WithAuthorizer},
		{file: "", refusal: []string{"TLS and authentication and an authorizer", "add --config",
			config.LessSecurityFlag}},
		{file: "num.partitions=2", refusal: []string{"TLS and authentication and an authorizer", "--config file"}},
		{file: secure, refusal: []string{"with an authorizer,"}},
		{file: secure + cmdtest.WithAuthorizer + "ssl.client.auth=none", refusal: []string{"with authentication,"}},
		{file: secure + cmdtest.WithAuthorizer + config.PlaintextKey + "=true"}, // the documented way back
		{file: "", refusal: []string{"with an authorizer,"}},
		{file: cmdtest.WithAuthorizer},
		{file: "", flag: config.LessSecurityFlag},
		{file: ""},
	} {
		err := startOnce(t, dir, step.file, strings.Fields(step.flag)...)
		if step.refusal != nil {
			cmdtest.CheckRefused(t, err, step.refusal...)
		} else if err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
}

// TestLogShowsThatAClusterWasSecured has directories without a state file: one that a node has used, and
// one from a backup.
func TestLogShowsThatAClusterWasSecured(t *testing.T) {
	t.Parallel()
	ca, work := harness.NewCA(t), t.TempDir()
	secure, used := cmdtest.SecureFile(t, ca), filepath.Join(work, "used")
	n, addr := cmdtest.RunNode(t, cmdtest.Settings(t, secure, "-d", used))
	harness.Eventually(t, time.Minute, "the node has registered", func() error {
		if _, ok := n.Controller().Image().Controller(1); !ok {
			return errors.New("it has not")
		}
		return nil
	})
	clientFile := filepath.Join(work, "client.properties")
	keys := append(ca.Stores(t, "admin"), "security.protocol=SSL")
	if err := os.WriteFile(clientFile, []byte(strings.Join(keys, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	backup := &data.Backup{File: filepath.Join(work, "backup"), Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	backup.CommandConfig = clientFile
	err := cmdtest.Execute(t, backup, io.Discard)
	cmdtest.StopNode(t, n)
	restore := &data.Restore{Sources: []string{backup.File}, DataDir: filepath.Join(work, "restored"), Yes: true}
	if err := errors.Join(err, cmdtest.Execute(t, restore, io.Discard),
		os.Remove(filepath.Join(used, "security.json"))); err != nil {
		t.Fatal(err)
	}
	cmdtest.CheckRefused(t, startOnce(t, used, ""), "with TLS,", "add --config")
	cmdtest.CheckRefused(t, startOnce(t, restore.DataDir, ""), "with TLS,", "add --config")
	cmdtest.CheckRefused(t, startOnce(t, restore.DataDir, "num.partitions=2"), "with TLS,", "--config file")
	// The used directory may have been on its way back to plain text.
	if err := errors.Join(startOnce(t, used, "num.partitions=2"), startOnce(t, restore.DataDir, secure)); err != nil {
		t.Error(err)
	}
}

func TestMigratedLogCallsForItsSecurity(t *testing.T) {
	t.Parallel()
	controller := func(id int32, protocol int16) records.Record {
		endpoints := []records.Endpoint{{SecurityProtocol: protocol}}
		return &records.RegisterController{ControllerID: id, EndPoints: endpoints}
	}
	const plaintext, saslPlaintext, saslSSL = 0, 2, 3
	acl := &records.AccessControlEntry{ID: records.UUID{1}, ResourceType: 2, ResourceName: "t", PatternType: 3}
	for _, test := range []struct {
		log        []records.Record
		file, want string
	}{
		{[]records.Record{controller(1, saslSSL)}, "", "TLS authentication"},
		{[]records.Record{controller(7, saslPlaintext)}, "num.partitions=2", "authentication"},
		{[]records.Record{controller(1, plaintext), controller(7, saslSSL)}, "", ""},
		{[]records.Record{controller(1, plaintext), acl}, "", "an authorizer"},
		{[]records.Record{controller(1, plaintext), acl}, "num.partitions=2", ""},
	} {
		edit := new(image.Image).Edit()
		for i, r := range test.log {
			edit.Replay(r, int64(i))
		}
		s := cmdtest.Settings(t, test.file)
		missing := node.Missing(s, cmdtest.Security(t, test.file), datadir.ProtectionOf(edit.Image(), 1))
		if got := strings.Join(missing, " "); got != test.want {
			t.Errorf("%v with %q lacks %q, want %q", test.log, test.file, got, test.want)
		}
	}
}

// TestOpenControllerWithACLsStartsWithAWarning has a directory without a state file. Its node may have
// run without an authorizer on purpose.
func TestOpenControllerWithACLsStartsWithAWarning(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n, _ := cmdtest.RunNode(t, cmdtest.Settings(t, cmdtest.WithAuthorizer, "-d", dir))
	req := kmsg.NewPtrCreateACLsRequest()
	req.Version, req.Creations = 3, []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", Principal: "User:alice", Host: "*",
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationRead,
		PermissionType: kmsg.ACLPermissionTypeAllow,
	}}
	_, err := n.Controller().Handle(t.Context(), access.Caller{Internal: true}, req)
	cmdtest.StopNode(t, n)
	if err := errors.Join(err, os.Remove(filepath.Join(dir, "security.json"))); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		n, err := startOnPipe(t, cmdtest.SettingsIn(dir), harness.NewPipeListener(),
			slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // virtual time: the node leads and has replayed its log
		cmdtest.StopNode(t, n)
		if !strings.Contains(log.String(), "has ACLs, but this node has no authorizer") {
			t.Errorf("the log has %q", &log)
		}
	})
}
