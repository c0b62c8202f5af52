package apache

// This file has the set-ups and the callers of TestNoCallerMayDoMoreThanAtApachesController.

import (
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
)

const (
	// callerHost is the address from which all callers connect. Without authentication, a caller is this host with its ACLs.
	callerHost = "127.0.0.1"
	// adminHost is the address from which the test changes the ACLs.
	adminHost = "127.0.0.2"

	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required "
)

// The names of the callers, which are also their users and the common names of their certificates.
const (
	theAdmin      = "admin"
	theController = "controller"
	theStranger   = "stranger"
	theApp        = "application"
	theBroker     = "broker"
	theRemoved    = "removed-controller"
	theDeleted    = "deleted-user"
)

// securedSetup is a controller listener that is set up in Kafka's ordinary way, without a key of YAKt's.
type securedSetup struct {
	protocol   string
	authorizer bool
	// ca signs the certificates of all but the stranger, who has otherCA.
	ca, otherCA *harness.CA
}

func (s securedSetup) hasTLS() bool  { return strings.HasSuffix(s.protocol, "SSL") }
func (s securedSetup) hasSASL() bool { return strings.HasPrefix(s.protocol, "SASL") }

// usesPlain reports whether a caller logs in with PLAIN, as controllers without TLS must, instead of SCRAM.
func (s securedSetup) usesPlain(name string) bool {
	return s.protocol == "SASL_PLAINTEXT" && name != theDeleted
}

func (s securedSetup) principal(name string) string {
	switch {
	case s.hasSASL():
		return "User:" + name
	case s.hasTLS():
		return certificatePrincipal(name)
	}
	return "User:ANONYMOUS"
}

func certificatePrincipal(name string) string { return "User:CN=" + name + ",OU=kafka,O=example" }

// certificateOf returns the issuer and the name of a caller's certificate. With SASL, brokers have that of the controllers.
func (s securedSetup) certificateOf(name string) (*harness.CA, string) {
	switch {
	case name == theStranger:
		return s.otherCA, name
	case name == theBroker && s.hasSASL():
		return s.ca, theController
	}
	return s.ca, name
}

// stores returns the properties for a caller's TLS.
func (s securedSetup) stores(t *testing.T, name string) []string {
	if !s.hasTLS() {
		return nil
	}
	issuer, subject := s.certificateOf(name)
	properties := issuer.Stores(t, subject)

	// The next certificate with this name replaces the file, which a running controller would load.
	key, err := os.ReadFile(filepath.Join(issuer.Dir, subject+".pem"))
	if err != nil {
		t.Fatal(err)
	}
	return append(properties, "ssl.keystore.location="+writeLines(t, string(key)), "ssl.truststore.location="+filepath.Join(s.ca.Dir, "ca.pem"))
}

// listener returns the properties of a controller that has the credentials of a caller, and accepts those of some PLAIN users.
func (s securedSetup) listener(t *testing.T, name string, plainUsers ...string) []string {
	properties := append(s.stores(t, name), "listener.security.protocol.map=CONTROLLER:"+s.protocol)
	switch s.protocol {
	case "SSL":
		return append(properties, "ssl.client.auth=required")
	case "SASL_SSL":
		return append(properties, "sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.mechanism.controller.protocol=SCRAM-SHA-512",
			"listener.name.controller.scram-sha-512.sasl.jaas.config="+scramModule+credentialsOf(name)+";")
	case "SASL_PLAINTEXT":
		options := credentialsOf(name)
		for _, user := range plainUsers {
			options += fmt.Sprintf(` user_%s="%[1]s-secret"`, user)
		}
		return append(properties, "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512", "sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.controller.scram-sha-512.sasl.jaas.config="+scramModule+";",
			"listener.name.controller.plain.sasl.jaas.config="+plainModule+options+";")
	}
	return properties
}

func credentialsOf(name string) string {
	return fmt.Sprintf(`username=%q password="%[1]s-secret"`, name)
}

// controller returns the properties of the controller under test, and the flags that create its SCRAM users.
func (s securedSetup) controller(t *testing.T) (properties, addUsers []string) {
	var plainUsers []string
	for _, name := range []string{theAdmin, theController, theApp, theBroker, theRemoved, theDeleted} {
		if s.usesPlain(name) {
			plainUsers = append(plainUsers, name)
		} else if s.hasSASL() {
			addUsers = append(addUsers, "--add-scram", fmt.Sprintf("SCRAM-SHA-512=[name=%s,password=%[1]s-secret]", name))
		}
	}

	properties = s.listener(t, theController, plainUsers...)
	if !s.authorizer {
		return properties, addUsers
	}
	properties = append(properties, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	if s.protocol == "PLAINTEXT" {
		return append(properties, "allow.everyone.if.no.acl.found=true"), addUsers // The first ACLs end that.
	}
	superUsers := []string{s.principal(theAdmin), s.principal(theController)}
	if s.hasSASL() {
		superUsers = append(superUsers, s.principal(theDeleted))
	}
	return append(properties, "super.users="+strings.Join(superUsers, ";")), addUsers
}

// joiner returns the properties of a node that tries to join with a caller's credentials. Its operator has entitled it to everything.
func (s securedSetup) joiner(t *testing.T, name string) []string {
	users := []string{theAdmin, theController, name}
	slices.Sort(users)
	return append(s.listener(t, name, slices.Compact(users)...), s.listWith(name))
}

// listWith returns the property that makes a caller a controller, beside the one under test. It is empty without authentication.
func (s securedSetup) listWith(name string) string {
	_, subject := s.certificateOf(name)
	switch {
	case s.hasTLS():
		return "yakt.controller.principals=" + certificatePrincipal(subject) + ";" + certificatePrincipal(theController)
	case s.hasSASL():
		return "yakt.controller.principals=" + s.principal(name) + ";" + s.principal(theController)
	}
	return ""
}

// clientCredentials are one way in which a caller connects.
type clientCredentials struct {
	// login is for the test's own requests, and file for commands.
	login harness.Login
	file  string
}

// credentials returns the ways in which a caller can connect. The first has all of its credentials. With SASL, another has no login.
func (s securedSetup) credentials(t *testing.T, name string) []clientCredentials {
	var login harness.Login
	if s.hasTLS() {
		issuer, subject := s.certificateOf(name)
		login.TLS = s.ca.Client(t, "")
		login.TLS.Certificates = issuer.Client(t, subject).Certificates
	}
	stores := s.stores(t, name)
	transport := strings.TrimPrefix(s.protocol, "SASL_")
	withoutSASL := clientCredentials{login, writeLines(t, append(stores, "security.protocol="+transport)...)}
	if !s.hasSASL() {
		return []clientCredentials{withoutSASL}
	}

	mechanism, module := "SCRAM-SHA-512", scramModule
	login.User = url.UserPassword(name, name+"-secret")
	if s.usesPlain(name) {
		mechanism, module = "PLAIN", plainModule
		login = login.WithPlain(name, name+"-secret")
	}
	file := writeLines(t, append(stores, "security.protocol="+s.protocol, "sasl.mechanism="+mechanism,
		"sasl.jaas.config="+module+credentialsOf(name)+";")...)
	return []clientCredentials{{login, file}, withoutSASL}
}

// writeLines returns the path of a new file.
func writeLines(t *testing.T, lines ...string) string {
	file := filepath.Join(harness.TempDir(t), "file")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// viaAdminHost returns an address that leads to a server, which sees adminHost as the client.
func viaAdminHost(t *testing.T, server string) string {
	return harness.ServeTCP(t, "127.0.0.1:0", func(near net.Conn) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(adminHost)}}
		far, err := dialer.Dial("tcp", server)
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(far, near)
			far.Close()
		}()
		_, _ = io.Copy(near, far)
	})
}
