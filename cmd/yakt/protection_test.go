package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

const withAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n" +
	"super.users=User:ANONYMOUS\n"

// stopAtBanner ends a node as soon as it is up.
type stopAtBanner context.CancelFunc

func (stop stopAtBanner) Write(p []byte) (int, error) {
	stop()
	return len(p), nil
}

// startOnce starts a node and stops it again. An empty file means no --config.
func startOnce(t *testing.T, dir, file string, args ...string) error {
	t.Helper()
	s := mustSettings(t, file, append(args, "-d", dir, "-a", "127.0.0.1:0", "--health", "off")...)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	return serve(ctx, s, slog.New(slog.DiscardHandler), stopAtBanner(cancel))
}

func TestStartWithLessSecurityIsRefused(t *testing.T) {
	dir, secure := t.TempDir(), secureFile(t, harness.NewCA(t))
	for i, step := range []struct {
		file, flag string
		refusal    []string
	}{
		{file: ""},
		{file: secure + withAuthorizer},
		{file: "", refusal: []string{"TLS and authentication and an authorizer", "add --config", lessSecurityFlag}},
		{file: "num.partitions=2", refusal: []string{"TLS and authentication and an authorizer", "correct the file"}},
		{file: secure, refusal: []string{"with an authorizer,"}},
		{file: secure + withAuthorizer + "ssl.client.auth=none", refusal: []string{"with authentication,"}},
		{file: secure + withAuthorizer + plaintextKey + "=true"}, // the documented way back
		{file: "", refusal: []string{"with an authorizer,"}},
		{file: withAuthorizer},
		{file: "", flag: lessSecurityFlag},
		{file: ""},
	} {
		err := startOnce(t, dir, step.file, strings.Fields(step.flag)...)
		if step.refusal != nil {
			checkRefused(t, err, step.refusal...)
		} else if err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
}

// TestLogShowsThatAClusterWasSecured has directories without a note: one that a node has used, and
// one from a backup.
func TestLogShowsThatAClusterWasSecured(t *testing.T) {
	ca, work := harness.NewCA(t), t.TempDir()
	secure, used := secureFile(t, ca), filepath.Join(work, "used")
	n, addr := runNode(t, mustSettings(t, secure, "-d", used))
	harness.Eventually(t, time.Minute, "the node has registered", func() error {
		if _, ok := n.controller.Image().Controller(1); !ok {
			return errors.New("it has not")
		}
		return nil
	})
	client := filepath.Join(work, "client.properties")
	keys := append(ca.Stores(t, "admin"), "security.protocol=SSL")
	if err := os.WriteFile(client, []byte(strings.Join(keys, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	backup := &backupCmd{File: filepath.Join(work, "backup"), Server: addr, Timeout: time.Minute}
	backup.CommandConfig = client
	err := backup.run(t.Context(), io.Discard)
	stopNode(t, n)
	restore := &restoreCmd{File: backup.File, DataDir: filepath.Join(work, "restored"), Yes: true}
	if err := errors.Join(err, restore.run(io.Discard)); err != nil {
		t.Fatal(err)
	}
	checkRefused(t, startOnce(t, used, ""), "with TLS,", "add --config")
	checkRefused(t, startOnce(t, restore.DataDir, ""), "with TLS,", "add --config")
	checkRefused(t, startOnce(t, restore.DataDir, "num.partitions=2"), "with TLS,", "correct the file")
	// The used directory may have been on its way back to plain text.
	if err := errors.Join(startOnce(t, used, "num.partitions=2"), startOnce(t, restore.DataDir, secure)); err != nil {
		t.Error(err)
	}
}

func TestMigratedLogCallsForItsSecurity(t *testing.T) {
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
		s := mustSettings(t, test.file)
		if got := strings.Join(s.missing(protectionOf(edit.Image(), 1)), " "); got != test.want {
			t.Errorf("%v with %q lacks %q, want %q", test.log, test.file, got, test.want)
		}
	}
}

// TestOpenControllerWithACLsStartsWithAWarning has a directory without a note. Its node may have
// run without an authorizer on purpose.
func TestOpenControllerWithACLsStartsWithAWarning(t *testing.T) {
	dir := t.TempDir()
	n, _ := runNode(t, mustSettings(t, withAuthorizer, "-d", dir))
	req := kmsg.NewPtrCreateACLsRequest()
	req.Version, req.Creations = 3, []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", Principal: "User:alice", Host: "*",
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationRead,
		PermissionType: kmsg.ACLPermissionTypeAllow,
	}}
	_, err := n.controller.Handle(t.Context(), access.Caller{Internal: true}, req)
	stopNode(t, n)
	if err := errors.Join(err, startOnce(t, dir, "")); err != nil {
		t.Fatal(err)
	}
	n, _ = runNode(t, settingsIn(dir))
	defer stopNode(t, n)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var log strings.Builder
	n.logUnenforcedACLs(ctx, slog.New(slog.NewTextHandler(&log, nil)))
	if !strings.Contains(log.String(), "has ACLs, but this node has no authorizer") {
		t.Errorf("the log has %q", &log)
	}
}
