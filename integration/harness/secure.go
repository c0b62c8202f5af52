package harness

import (
	"embed"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

//go:embed testdata/secure
var secureFiles embed.FS

// Secured has the files that secure a whole cluster: properties and certificates for "controller",
// "broker" and the users "admin" and "alice". Only alice is no super user.
type Secured struct {
	*CA
	method string
	names  []string
}

// SecureMethods are the ways to secure a cluster: by client certificates, or by passwords over TLS.
var SecureMethods = []string{"mtls", "scram"}

// NewSecured returns new files for one of SecureMethods.
func NewSecured(t testing.TB, method string) *Secured {
	t.Helper()
	s := &Secured{CA: NewCA(t), method: method}
	files, err := fs.Glob(secureFiles, path.Join("testdata/secure", method, "*.properties"))
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no files for %s: %v", method, err)
	}
	for _, file := range files {
		text, err := secureFiles.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name := strings.TrimSuffix(path.Base(file), ".properties")
		s.names = append(s.names, name)
		s.Issue(t, name)
		write(t, s.File(name), []byte(strings.ReplaceAll(string(text), "{dir}", filepath.ToSlash(s.Dir))))
	}
	return s
}

// File returns the path of the properties of a server or a user.
func (s *Secured) File(name string) string { return filepath.Join(s.Dir, name+".properties") }

// StartQuorum starts three controllers with the same file and flags. The test connects to them as admin.
func (s *Secured) StartQuorum(t testing.TB, flags ...string) *Quorum {
	t.Helper()
	args := append([]string{"--config", s.File("controller")}, flags...)
	login := s.Login(t, "admin")
	if s.method == "scram" {
		login.TLS = s.Client(t, "controller") // for HTTP, which then needs no login
		args = append(args, "--override", "yakt.controller.principals=User:CN=controller,OU=kafka,O=example")
		args = append(args, s.AddUsers()...)
	}
	return startQuorum(t, func(int) *Yakt { return &Yakt{Addr: FreeAddr(t), Args: args, Login: login} })
}

// AddUsers returns the flags that create the SCRAM users together with the cluster. YAKt and
// Apache's format tool have the same ones.
func (s *Secured) AddUsers() (flags []string) {
	for _, name := range s.names {
		flags = append(flags, "--add-scram",
			fmt.Sprintf("SCRAM-SHA-512=[name=%s,password=%s]", name, passwordOf(name)))
	}
	return flags
}

// Login returns the credentials of a user.
func (s *Secured) Login(t testing.TB, name string) Login {
	t.Helper()
	if s.method == "mtls" {
		return Login{TLS: s.Client(t, name)}
	}
	return Login{TLS: s.Client(t, ""), User: url.UserPassword(name, passwordOf(name))}
}

// passwordOf returns the password in the files.
func passwordOf(name string) string { return name + "-secret" }
