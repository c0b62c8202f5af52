package main

// This file runs commands with the usual mistakes in their addresses and client files, over HTTP and over Kafka's protocol.

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// respondWith starts a server that sends the same bytes to each client.
func respondWith(t *testing.T, response string) (addr string) {
	return harness.ServeTCP(t, "127.0.0.1:0", func(conn net.Conn) {
		conn.Read(make([]byte, 1))
		conn.Write([]byte(response))
		io.Copy(io.Discard, conn) // Closing with unread data would reset the connection.
	})
}

// serveHTTPS starts a web server with TLS, as a proxy has.
func serveHTTPS(t *testing.T, config *tls.Config) (addr string) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = config
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestEachCommandNamesTheCauseOfAFailedConnection(t *testing.T) {
	tier.Gate(t)
	ca := harness.NewCA(t)
	start := func(properties string, args ...string) string {
		_, addr := cmdtest.RunNode(t, cmdtest.Settings(t, properties, append(args, "-d", t.TempDir())...))
		return addr
	}
	plain := start("")
	withTLS := start(cmdtest.SecureFile(t, ca))
	withSASL := start("listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-512",
		"--add-scram", "SCRAM-SHA-512=[name=admin,password=secret]")

	const ssl = "security.protocol=SSL\n"
	trusting := ssl + "ssl.truststore.type=PEM\nssl.truststore.location=" + filepath.Join(ca.Dir, "ca.pem") + "\n"
	stranger := trusting + "ssl.keystore.type=PEM\nssl.keystore.location=" + harness.NewCA(t).Issue(t, "stranger")
	login := func(mechanism, password string) string {
		return "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=" + mechanism + "\nsasl.jaas.config=" +
			`org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="` + password + `";`
	}

	overHTTP := []string{"status", "topics list"}
	overKafka := []string{"quorum status", "backup " + filepath.Join(t.TempDir(), "backup"), "migrate out", "migrate take-over"}
	all := slices.Concat(overHTTP, overKafka)
	for _, test := range []struct {
		name, server, properties string
		commands, want           []string
	}{
		{"nothing listens", harness.FreeAddr(t), "", all, []string{"nothing listens at", "to a running controller"}},
		{"unknown CA", withTLS, ssl, all, []string{"unknown authority", "example CA", "ssl.truststore.location"}},
		{"unknown CA and a closed port", harness.FreeAddr(t) + "," + withTLS, ssl, all, []string{"nothing listens at", "ssl.truststore.location"}},
		{"wrong name", serveHTTPS(t, ca.Elsewhere(t)), trusting, all, []string{"not valid for 127.0.0.1, only for other.example"}},
		{"expired", serveHTTPS(t, ca.Expired(t, "old")), trusting, all, []string{"has expired", "renew"}},
		{"no client certificate", withTLS, trusting, all, []string{"requires a client certificate", "ssl.keystore.location"}},
		{"foreign client certificate", withTLS, stranger, all, []string{"requires a client certificate", "ssl.keystore.location"}},
		{"plain text at TLS", withTLS, "", all, []string{"accepts only TLS", "add --command-config", "security.protocol=SSL"}},
		{"plain text at TLS and a closed port", withTLS + "," + harness.FreeAddr(t), "", all, []string{"accepts only TLS"}},
		{"a login in plain text at TLS", withTLS, login("SCRAM-SHA-512", "secret"), all, []string{"accepts only TLS", "SASL_SSL"}},
		{"plain text at Kafka's TLS", respondWith(t, "\x15\x03\x03\x00\x02\x02\x50\n\n"), "", all, []string{"accepts only TLS"}},
		{"plain text at a proxy's TLS", serveHTTPS(t, nil), "", all, []string{"accepts only TLS"}},
		{"TLS at plain text", plain, trusting, all, []string{"a port without TLS", "security.protocol=PLAINTEXT"}},
		{"a URL with TLS at plain text", "https://" + plain, "", all, []string{"http:// instead of https://"}},
		{"no login", withSASL, "security.protocol=PLAINTEXT", all, []string{"requires authentication", "SASL_PLAINTEXT", "sasl.jaas.config"}},
		{"wrong password", withSASL, login("SCRAM-SHA-512", "wrong"), all, []string{"refused the credentials in", "sasl.jaas.config"}},
		{"wrong mechanism", withSASL, login("SCRAM-SHA-256", "secret"), overKafka, []string{"SCRAM-SHA-512", "sasl.mechanism"}},
		{"a login without SASL", plain, login("SCRAM-SHA-512", "secret"), overKafka, []string{"does not use SASL", "security.protocol=PLAINTEXT"}},
		{"HTTP proxy", respondWith(t, "HTTP/1.1 400 Bad Request\r\n\r\n"), "", overKafka, []string{"speaks only HTTP", "TCP proxy"}},
		{"another service", respondWith(t, "SSH-2.0-OpenSSH\r\n"), "", overKafka, []string{"another protocol than Kafka's"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			flags := []string{"--server", test.server}
			if test.properties != "" {
				file := filepath.Join(t.TempDir(), "client.properties")
				if err := os.WriteFile(file, []byte(test.properties), 0o600); err != nil {
					t.Fatal(err)
				}
				flags = append(flags, "--command-config", file)
			}

			for _, command := range test.commands {
				line, err := parseAndCheck(newParser(), append(strings.Fields(command), flags...))
				if err != nil {
					t.Fatal(err)
				}
				err = cmdtest.Execute(t, line.Selected().Target.Addr().Interface().(cli.Command), io.Discard)
				t.Logf("%s: %v", command, err)
				cmdtest.CheckRefused(t, err, test.want...)

				// Only the first case may blame the address, and it shows that these are the words for that.
				if blames := strings.Contains(err.Error(), "to a running controller"); blames != (test.name == "nothing listens") {
					t.Errorf("%s: blames the address: %t", command, blames)
				}
				if command == "status" && exitCode(err) != 3 {
					t.Errorf("status exits with %d, want 3", exitCode(err))
				}
			}
		})
	}
}

func TestMistakeInTheCommandLineHasTheDocumentedExitCode(t *testing.T) {
	tier.Gate(t)
	for line, isMistake := range map[string]bool{
		"status --server localhost":             true,
		"topics --server a:1,b:port":            true,
		"quorum status --server ftp://a:1":      true,
		"migrate check --from a:99999":          true,
		"quorum add a:1":                        true,
		"quorum readmit 2/a":                    true,
		"-a 5010":                               true,
		"--advertise a":                         true,
		"--health yes":                          true,
		"-e 1/a:1,b:2":                          true,
		"config -a a":                           true,
		"restore file -a a:port":                true,
		"migrate in dir -a a":                   true,
		"migrate out dir -c 1/a:1":              true,
		"signpost -a a --to b:1":                true,
		"signpost -a a:1 --to b":                true,
		"shadow --server a:1 -a 5090":           true,
		"undrain 1":                             true,
		"elect --unclean --broker 1 --broker 2": true,

		"status --server https://a,1@b:1,[::1]:2":        false,
		"status --server=":                               false,
		"-a :0 --advertise= --health off -e 1/a:1,2/b:1": false,
		"quorum add 2/CONTROLLER://a:1":                  false,
		"migrate out dir -c 1@a:1,2@b:1":                 false,
	} {
		_, err := parseAndCheck(newParser(), strings.Fields(line))
		var coder kong.ExitCoder
		if got := errors.As(err, &coder) && coder.ExitCode() == 80; got != isMistake || (err != nil) != isMistake {
			t.Errorf("yakt %s: got %v, want a mistake: %t", line, err, isMistake)
		}
	}
}

func TestEachFlagForAnAddressIsChecked(t *testing.T) {
	checked := 0
	check := func(placeholder string) {
		if !strings.Contains(placeholder, "HOST") {
			return
		}
		checked++
		if addressChecks[strings.TrimSuffix(placeholder, listSuffix)] == nil {
			t.Errorf("addressChecks lacks %s", placeholder)
		}
	}
	for _, command := range newParser().Model.Leaves(false) {
		for _, flag := range command.Flags {
			check(flag.PlaceHolder)
		}
		for _, argument := range command.Positional {
			check(argument.Name)
		}
	}
	if checked == 0 {
		t.Error("no flag takes an address")
	}
}

func TestPeerWithoutAnIDGetsNoGuessedOne(t *testing.T) {
	_, err := parseAndCheck(newParser(), strings.Fields("-i 2 -e 127.0.0.1:5010"))
	cmdtest.CheckRefused(t, err, "write ID/127.0.0.1:5010, with the node id of the controller at that address")
}
