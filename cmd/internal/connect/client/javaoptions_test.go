package client_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// javaStore returns the options that name a store of the harness as Java's default of a kind.
func javaStore(kind string, ca *harness.CA, file string) string {
	return " -Djavax.net.ssl." + kind + "=" + filepath.Join(ca.Dir, file) + " -Djavax.net.ssl." + kind + "Password=secret"
}

// Neither the node nor the command has a trust store in its properties.
func TestNodeAndCommandUseJavasStores(t *testing.T) {
	tier.Gate(t)
	company, other := harness.NewCA(t), harness.NewCA(t)
	company.Issue(t, "admin")
	other.Issue(t, "admin")
	trustCompany := javaStore("trustStore", company, "trust.p12")

	t.Setenv("KAFKA_OPTS", trustCompany)
	file := "listener.security.protocol.map=CONTROLLER:SSL\nssl.client.auth=required\nssl.keystore.type=PEM\n" +
		"ssl.keystore.location=" + filepath.ToSlash(company.Issue(t, "controller"))
	settings := cmdtest.Settings(t, file, "-d", t.TempDir(), "-a", "127.0.0.1:0", "--health", "off")
	n, err := node.Start(t.Context(), settings, node.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()

	for options, isAccepted := range map[string]bool{
		trustCompany + javaStore("keyStore", company, "admin.p12"):                                true,
		trustCompany + javaStore("keyStore", other, "admin.p12"):                                  false,
		javaStore("trustStore", other, "trust.p12") + javaStore("keyStore", company, "admin.p12"): false,
	} {
		t.Setenv("KAFKA_OPTS", options)
		c, err := client.Flags{Server: "https://" + n.Addr(), Timeout: time.Minute}.Client()
		if err != nil {
			t.Fatal(err)
		}
		body, err := c.Get(t.Context(), n.Addr(), "/livez", nil)
		if err == nil {
			body.Close()
		}
		if (err == nil) != isAccepted {
			t.Errorf("with%s: %v", options, err)
		}
	}
}

func TestCommandNamesAnOptionThatItCannotApply(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-Dcom.sun.net.ssl.checkRevocation=true")
	for _, content := range []string{"security.protocol=SSL", "process.roles=controller\n" + cmdtest.SecureFile(t, harness.NewCA(t))} {
		file := filepath.Join(t.TempDir(), "command.properties")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := client.Flags{Server: "127.0.0.1:1", CommandConfig: file}.Client()
		if err == nil || !strings.Contains(err.Error(), "checkRevocation") {
			t.Errorf("%s\n%v", content, err)
		}
	}

	_, err := client.Flags{Server: "https://127.0.0.1:1"}.Client()
	cmdtest.CheckRefused(t, err, "checkRevocation")
}
