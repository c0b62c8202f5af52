package manifests

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/cli/password"
	"yakt/cmd/internal/cmdtest"
	"yakt/controller/plan"
)

// openAuthorizer lets the tests' anonymous commands do everything, until an ACL says otherwise.
const openAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nallow.everyone.if.no.acl.found=true"

// cluster runs commands against a node with three dummy brokers.
type cluster struct {
	*cmdtest.Cluster
	// server is the address that the commands get.
	server string
	dir    string
}

func newCluster(t *testing.T, properties string) *cluster {
	settings := cmdtest.Settings(t, properties)
	settings.DataDir = t.TempDir()
	n, addr := cmdtest.RunNode(t, settings)
	return &cluster{Cluster: cmdtest.NewCluster(t, 3, n), server: addr, dir: t.TempDir()}
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) write(name, content string) {
	if err := os.WriteFile(c.path(name), []byte(content), 0o600); err != nil {
		c.T.Fatal(err)
	}
}

// run returns all that a command prints, and its exit code. In line, @ stands for the cluster's folder; more is taken as it is.
func (c *cluster) run(line string, more ...string) (string, int) {
	args := strings.Fields(line)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "@", c.dir+string(filepath.Separator))
	}
	commands := map[string]cli.Command{"apply": new(Apply), "diff": new(Diff), "manifests": new(Export), "backup": new(data.Backup)}
	command := commands[args[0]]
	if _, err := kong.Must(command, kong.Vars{"server_help": ""}).Parse(append(append(args[1:], more...), "--server", c.server)); err != nil {
		c.T.Fatal(err)
	}

	var out strings.Builder
	err := cmdtest.Execute(c.T, command, &out)
	if exit, ok := errors.AsType[cli.Exit](err); ok {
		return out.String(), exit.Code
	}
	if err != nil {
		return out.String() + err.Error(), 1
	}
	return out.String(), 0
}

// want checks the exit code of a command, and that it prints some texts.
func (c *cluster) want(code int, line string, texts ...string) string {
	c.T.Helper()
	out, got := c.run(line)
	if got != code {
		c.T.Fatalf("%s: the exit code is %d, want %d:\n%s", line, got, code, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			c.T.Fatalf("%s: want %q in:\n%s", line, text, out)
		}
	}
	return out
}

func (c *cluster) wantTopics(want string) {
	c.T.Helper()
	var names []string
	for t := range c.Image().Topics() {
		names = append(names, t.Name)
	}
	if got := strings.Join(names, " "); got != want {
		c.T.Fatalf("the topics are %q, want %q", got, want)
	}
}

// hasPassword reports whether a user could log in.
func (c *cluster) hasPassword(user, mechanism, secret string) bool {
	stored, exists := c.Image().ScramCredential(user, password.Mechanisms[mechanism])
	if !exists {
		return false
	}
	salted, _ := password.Salt(secret, mechanism, stored.Salt, stored.Iterations)
	credential, refusal := plan.ScramCredential(&kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: user, Mechanism: stored.Mechanism, Iterations: stored.Iterations, Salt: stored.Salt, SaltedPassword: salted.SaltedPassword,
	})
	return refusal == nil && bytes.Equal(credential.StoredKey, stored.StoredKey)
}

// intercept puts a proxy between the commands and the node. handle gets each request, and a function that passes it on.
func (c *cluster) intercept(handle func(w http.ResponseWriter, target, body string, forward func(http.ResponseWriter))) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.server})
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		handle(w, r.URL.RequestURI(), string(body), func(to http.ResponseWriter) { proxy.ServeHTTP(to, r) })
	}))
	c.T.Cleanup(server.Close)
	c.server = server.Listener.Addr().String()
}

// topic and user return five lines each.
func topic(name, spec string) string { return object("KafkaTopic", name, spec) }
func user(name, spec string) string  { return object("KafkaUser", name, spec) }

func object(kind, name, spec string) string {
	return fmt.Sprintf("---\napiVersion: kafka.strimzi.io/v1\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n", kind, name, spec)
}
