package apache

// This file has the parts of TestOnCallNeedsNoneOfKafkasTools about `yakt brokers`.

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

func (c *onCallCluster) logLevel(t *testing.T) {
	c.expect(t, "admin", "brokers log-level 102 kafka.request debug", 1, "has no logger")
	c.expect(t, "admin", "brokers log-level 7", 1, "broker 7: it is not among")
	c.expect(t, "alice", "brokers log-level 102", 1, "the permission DescribeConfigs")
	c.paste(t, "admin", c.expect(t, "admin", "brokers log-level 102 root warn", 0, "the level WARN"))
	if c.brokers[1].version != Current {
		return // The tests give Kafka 3.9 another library for its log than the one whose loggers it lists.
	}

	c.expect(t, "admin", "brokers log-level 102 request.logger", 0, "INFO kafka.request.logger")
	out := c.expect(t, "admin", "brokers log-level 102 kafka.request.logger debug", 0, "DEBUG (was INFO)")
	c.expect(t, "admin", "brokers log-level 101 kafka.request.logger", 0, "INFO kafka.request.logger")
	harness.Eventually(t, time.Minute, "the broker logs its requests", func() error {
		if !strings.Contains(c.brokers[1].Log(), "Completed request") {
			return errors.New("its log has none")
		}
		return nil
	})
	c.paste(t, "admin", out)
	c.expect(t, "admin", "brokers log-level 102 kafka.request.logger warn", 0, "WARN (was INFO)")
	c.expect(t, "admin", "brokers log-level 102 kafka.request.logger --reset", 0, "INFO (was WARN)")
}

func (c *onCallCluster) brokerConfigs(t *testing.T) {
	c.expect(t, "admin", "brokers alter 101 --set num.io.threads=100 --yes", 1, "broker 101: INVALID_")
	c.expect(t, "admin", "brokers alter 101 --set num.io.threads=5 --set message.max.bytes=100", 1,
		"the effect of num.io.threads could not be checked", "message.max.bytes of broker 101", "add --yes")
	c.expect(t, "admin", "brokers alter 101 --set num.io.threads=5 --yes --dry-run", 0)
	c.expect(t, "admin", "brokers configs 101", 0, "No dynamic config")

	c.expect(t, "admin", "brokers alter 101 --set num.io.threads=5 --yes", 0, "Applied")
	harness.Eventually(t, time.Minute, "the broker applies the change", func() error {
		if !strings.Contains(c.brokers[0].Log(), "Resizing request handler thread pool size from 8 to 5") {
			return errors.New("its log does not say so")
		}
		return nil
	})
	c.expect(t, "admin", "brokers alter 101 --delete num.io.threads --yes --bootstrap-server "+c.brokers[1].Addr, 0, `(was "5")`)
	c.await(t, "admin", "brokers configs 101", 0, "No dynamic config")

	// Only the second broker refuses this default, which is more than twice its present value.
	c.expect(t, "admin", "brokers alter 101 --set num.replica.fetchers=2 --yes", 0)
	c.expect(t, "admin", "brokers alter --all --set num.replica.fetchers=4 --yes", 1, "broker 102: INVALID_")
	c.expect(t, "admin", "brokers alter --all --set num.replica.fetchers=2 --yes", 0, "Applied")
	c.expect(t, "admin", "brokers alter 101 --delete num.replica.fetchers --yes", 0)
}

func (c *onCallCluster) certificate(t *testing.T) {
	served := func(b *Broker) *x509.Certificate {
		conn, err := tls.Dial("tcp", b.Addr, c.files.Client(t, ""))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0]
	}
	old := served(c.brokers[0])
	c.expect(t, "admin", "brokers reload-tls 101", 0, "the same certificate as before")

	if err := os.WriteFile(filepath.Join(c.files.Dir, "broker.p12"), []byte("half a file"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.expect(t, "admin", "brokers reload-tls --all", 1, "keeps its present certificates", "not attempted after that failure: brokers [102]")

	c.files.Issue(t, "broker")
	c.expect(t, "admin", "brokers reload-tls --all --dry-run", 0, "Broker 102 would reload")
	if !served(c.brokers[0]).Equal(old) {
		t.Fatal("a dry run has changed the certificate")
	}
	c.expect(t, "admin", "brokers reload-tls 101", 0, "a new certificate", "SECURE keystore", "CONTROLLER truststore")
	if served(c.brokers[0]).Equal(old) || !served(c.brokers[1]).Equal(old) {
		t.Error("only broker 101 must serve the new certificate")
	}
	c.await(t, "admin", "brokers configs 101", 0, "No dynamic config")

	// A store that the operator has moved stays where it is.
	location := "listener.name.secure.ssl.keystore.location"
	moved := filepath.Join(c.files.Dir, "moved.p12")
	renew := func() {
		c.files.Issue(t, "broker")
		store, err := os.ReadFile(filepath.Join(c.files.Dir, "broker.p12"))
		if err := errors.Join(err, os.WriteFile(moved, store, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	renew()
	c.expect(t, "admin", "brokers alter 102 --yes --set "+location+"="+moved, 0)
	c.await(t, "admin", "brokers reload-tls 102 --dry-run", 0, moved)
	renew()
	c.expect(t, "admin", "brokers reload-tls 102", 0, "a new certificate")
	c.await(t, "admin", "brokers configs 102", 0, "VALUE "+location+" "+moved)
}
