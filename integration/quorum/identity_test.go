package quorum

// This file tests who counts as a controller on a listener with authentication, and the upgrade to that rule.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	listKey      = "yakt.controller.principals"
	byCommonName = "ssl.principal.mapping.rules=RULE:^CN=([^,]+),.*$/$1/"
	usersOfPlain = "listener.name.controller.plain.sasl.jaas.config=" + plainLogin
	ownPlainUser = `username="controller" password="among-us" user_controller="among-us" `
)

var (
	mutualTLS = []string{"listener.security.protocol.map=CONTROLLER:SSL", "ssl.client.auth=required", byCommonName}
	scramTLS  = []string{
		"listener.security.protocol.map=CONTROLLER:SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512", byCommonName,
	}
	// plainBetweenControllers is added to the properties of a listener with SASL.
	plainBetweenControllers = []string{
		"sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN", "sasl.mechanism.controller.protocol=PLAIN", usersOfPlain + ownPlainUser + ";",
	}
	onlyAdmin = []string{withAuthorizer[0], "super.users=User:admin"}
)

// A securedSetUp is one way to secure three controllers.
type securedSetUp struct {
	properties []string
	// ownCertificates gives the nodes the certificates c1 to c3, instead of one named controller.
	ownCertificates bool
	// entitlement has the further properties by which the nodes count as controllers. A node refuses to start without them.
	entitlement []string
}

// securedSetUps has the set-ups of docs/install/production.md, docs/operate/security.md, its reference, the chart and Strimzi.
var securedSetUps = map[string]securedSetUp{
	"chart":                  {properties: mutualTLS},
	"production and Strimzi": {properties: slices.Concat(mutualTLS, withAuthorizer)},
	"chart with an authorizer": {
		properties: slices.Concat(mutualTLS, onlyAdmin), entitlement: []string{listKey + "=User:controller"},
	},
	"a certificate each": {
		properties:      slices.Concat(mutualTLS, onlyAdmin, []string{"super.users=User:admin;User:c1;User:c2;User:c3"}),
		ownCertificates: true,
	},
	"SCRAM": {properties: slices.Concat(scramTLS, onlyAdmin), entitlement: []string{listKey + "=User:controller"}},
	"SCRAM and a certificate each": {
		properties: slices.Concat(scramTLS, onlyAdmin), ownCertificates: true, entitlement: []string{listKey + "=User:c1;User:c2;User:c3"},
	},
	"SCRAM and the brokers' certificate": {
		properties:  slices.Concat(scramTLS, withAuthorizer),
		entitlement: append([]string{listKey + "=User:controller"}, plainBetweenControllers...),
	},
	"PLAIN": {properties: slices.Concat(scramTLS, plainBetweenControllers, withAuthorizer)},
	"PLAIN, but no super user": {
		properties: slices.Concat(scramTLS, plainBetweenControllers, onlyAdmin), entitlement: withAuthorizer,
	},
}

// A securedQuorum runs a securedSetUp under load. The test is the super user admin.
type securedQuorum struct {
	*upgrade
	ca *harness.CA
	// base has the first properties of each node.
	base [][]string
}

func startSecured(t *testing.T, setUp securedSetUp, program string) *securedQuorum {
	s := &securedQuorum{ca: harness.NewCA(t)}
	login := adminOf(t, s.ca, setUp.properties)
	shared := s.ca.Stores(t, "controller")

	q := harness.ListedQuorum(t)
	for i, y := range q.Nodes {
		stores := shared
		if setUp.ownCertificates {
			stores = s.ca.Stores(t, fmt.Sprint("c", i+1))
		}
		s.base = append(s.base, slices.Concat(stores, setUp.properties))
		y.Configure(t, slices.Concat(s.base[i], setUp.entitlement)...)
		y.Args = append(y.Args, addAdmin)
		y.Program, y.Login = program, login
	}
	q.StartAll(t)
	register(t, q, q.Leader(t), 101)
	s.upgrade = &upgrade{Quorum: q, t: t, load: &load{client: newClient(t, q), topics: map[string]bool{}}}
	return s
}

const addAdmin = "--add-scram=SCRAM-SHA-512=[name=admin,password=admin-secret]"

// adminOf returns the login of admin at a node with some properties.
func adminOf(t *testing.T, ca *harness.CA, properties []string) harness.Login {
	if slices.Contains(properties, scramTLS[0]) {
		return harness.Login{TLS: ca.Client(t, "")}.WithSCRAM("admin", "admin-secret")
	}
	return harness.Login{TLS: ca.Client(t, "admin")}
}

// roll restarts one node after the other with the current program, and with further properties. Each node also leads once,
// so that nodes with the old and the new settings follow each other.
func (s *securedQuorum) roll(further ...string) {
	for i, y := range s.Nodes {
		s.step(fmt.Sprint("restart node ", i+1), func() {
			y.Configure(s.t, slices.Concat(s.base[i], further)...)
			s.restart(i, harness.Binary(s.t))
		})
		s.step(fmt.Sprint("node ", i+1, " leads"), func() {
			harness.Eventually(s.t, stepTimeout, "the transfer", func() error {
				if s.Leader(s.t) == i {
					return nil
				}
				_, err := quorumCommand(s.t, y, "transfer", fmt.Sprint(i+1), s.adminConfig())
				return err
			})
		})
	}
}

// adminConfig returns the flag with which a command acts as admin.
func (s *securedQuorum) adminConfig() string {
	if s.Nodes[0].User == nil {
		return toolConfig(s.t, s.ca, "admin")
	}
	file := filepath.Join(s.ca.Dir, "admin.properties")
	lines := append(s.ca.Stores(s.t, "admin"), "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512",
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="admin-secret";`)
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return "--command-config=" + file
}

// backUpWithOwnFile does what the backup timer does.
func backUpWithOwnFile(t *testing.T, y *harness.Yakt) {
	t.Helper()
	target := filepath.Join(t.TempDir(), "backup")
	if out, status := yakt(t, "backup", target, "--server", y.Addr, "--command-config", y.Args[1]); status != 0 {
		t.Errorf("a backup with the node's own file ends with %d: %s", status, out)
	}
}

// checkRefusesToStart launches a node, which must end with the remedy.
func checkRefusesToStart(t *testing.T, y *harness.Yakt) {
	t.Helper()
	y.Launch()
	err := y.Process().Wait(stepTimeout)
	if out := y.Process().Output().String(); err == nil || !strings.Contains(out, listKey+"=User:") {
		t.Fatalf("the node ends with %v, and does not name the remedy:\n%s", err, out)
	}
}

// TestSecuredQuorumUpgradesUnderWrites also shows that a node which has lost its entitlement names the remedy, while the others go on.
func TestSecuredQuorumUpgradesUnderWrites(t *testing.T) {
	tier.Soak(t, "releases")
	for name, setUp := range securedSetUps {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSecured(t, setUp, harness.BinaryOf(t, harness.PreviousRelease()))
			first := s.Nodes[0]
			if out, status := yakt(t, "config", first.Args[1]); status != 0 {
				t.Fatalf("yakt config ends with %d:\n%s", status, out)
			}
			backUpWithOwnFile(t, first) // A package replaces the command before the node restarts.

			if setUp.entitlement != nil {
				s.step("the first node is upgraded without its entitlement", func() {
					first.Stop(t)
					first.Program = harness.Binary(t)
					first.Configure(t, s.base[0]...)
					if out, status := yakt(t, "config", first.Args[1]); status == 0 || !strings.Contains(out, listKey+"=User:") {
						t.Errorf("yakt config ends with %d:\n%s", status, out)
					}
					checkRefusesToStart(t, first)
					if err := s.load.create("by-the-others"); err != nil {
						t.Error(err)
					}
					first.Program = harness.BinaryOf(t, harness.PreviousRelease())
					first.Configure(t, slices.Concat(s.base[0], setUp.entitlement)...)
					first.Start(t)
				})
			}

			s.roll(setUp.entitlement...)
			backUpWithOwnFile(t, first)
		})
	}
}

// TestRunningQuorumChangesToPlain takes the two rolls of docs/operate/security.md. Afterwards the certificate alone is worth nothing.
func TestRunningQuorumChangesToPlain(t *testing.T) {
	tier.Soak(t, "quorum")
	t.Parallel()
	listed := listKey + "=User:CN=controller,OU=kafka,O=example"
	before := slices.Concat(scramTLS, withAuthorizer, []string{"ssl.principal.mapping.rules=DEFAULT"})
	for name, further := range map[string][]string{
		"PLAIN is new":              nil,
		"PLAIN has other users":     {plainBetweenControllers[0], usersOfPlain + `user_app="app-secret";`},
		"PLAIN has the user before": {plainBetweenControllers[0], plainBetweenControllers[2]},
	} {
		t.Run(name, func(t *testing.T) {
			s := startSecured(t, securedSetUp{properties: slices.Concat(before, further, []string{listed})}, "")
			s.roll(plainBetweenControllers...)
			s.roll(append([]string{listKey + "="}, plainBetweenControllers...)...)

			if why := handshake(t, s.ca, "controller", s.Nodes[0]); !strings.Contains(why, "is not a controller") {
				t.Errorf("the certificate may still speak raft: %q", why)
			}
			backUpWithOwnFile(t, s.Nodes[0])
		})
	}
}

// TestFirstNodeLearnsFromItsLogThatItNeedsTheList has a node whose settings name no other controller.
func TestFirstNodeLearnsFromItsLogThatItNeedsTheList(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartSASLQuorum(t, harness.NewCA(t), plainUsers...)
	first := q.Nodes[0]
	first.Stop(t)
	first.Configure(t, listKey+"=")

	if out, _ := yakt(t, "config", first.Args[1]); !strings.Contains(out, listKey+"=User:controller") {
		t.Errorf("yakt config does not name the setting:\n%s", out)
	}
	checkRefusesToStart(t, first)
}

// TestSingleNodeAdmitsItsOwnerButNotItsCertificate has nodes whose certificate a broker may have too.
func TestSingleNodeAdmitsItsOwnerButNotItsCertificate(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for name, properties := range map[string][]string{
		"SCRAM":                   slices.Concat(scramTLS, withAuthorizer),
		"SCRAM with certificates": slices.Concat(scramTLS, withAuthorizer, []string{"listener.name.controller.ssl.client.auth=required"}),
		"mTLS, but no super user": slices.Concat(mutualTLS, onlyAdmin),
	} {
		t.Run(name, func(t *testing.T) {
			ca := harness.NewCA(t)
			y := ca.Yakt(t, "controller", properties...)
			y.Configure(t, "log.dirs="+filepath.ToSlash(y.Dir))
			y.Start(t)
			backUpWithOwnFile(t, y)

			// After a take-over, the file names the directory around the data.
			y.Configure(t, "log.dirs="+filepath.ToSlash(filepath.Dir(y.Dir)))
			backUpWithOwnFile(t, y)

			// The same file and key store, on a machine without the data directory.
			y.Configure(t, "log.dirs="+filepath.ToSlash(t.TempDir()))
			out, status := yakt(t, "users", "--server", y.Addr, "--command-config", y.Args[1], "--timeout", "5s")
			if status == 0 {
				t.Errorf("the node's credential alone lists the users:\n%s", out)
			}
			if why := handshake(t, ca, "controller", y); !strings.Contains(why, "a controller") {
				t.Errorf("the node's subject may speak raft: %q", why)
			}

			y.Configure(t, "log.dirs="+filepath.ToSlash(y.Dir))
			if out, status := yakt(t, "migrate", "out", "--yes", "--server", y.Addr, "--command-config", y.Args[1]); status != 0 {
				t.Errorf("a rollback with the node's own file ends with %d: %s", status, out)
			}
		})
	}
}

// TestRemovedVoterIsNoControllerAnyMore has a certificate for each node, and no list with the removed one's address.
func TestRemovedVoterIsNoControllerAnyMore(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca := harness.NewCA(t)
	first := ca.Yakt(t, "c1", harness.SteadyLeader)
	first.Start(t)
	second := ca.Yakt(t, "c2", harness.SteadyLeader)
	second.Args = append(second.Args, "-i", "2", "--wait", "-e", "1/"+first.Addr)
	second.Launch()

	admin := toolConfig(t, ca, "admin")
	change := func(args ...string) {
		harness.Eventually(t, stepTimeout, "quorum "+args[0], func() error {
			_, err := quorumCommand(t, first, append(args, admin)...)
			return err
		})
	}
	change("add", "2/"+second.Addr)
	q := &harness.Quorum{Nodes: []*harness.Yakt{first, second}}
	q.WaitVoters(t, 2)
	waitRegistered(t, q)

	ofSecond := ca.ClientFrom(t, "c2")
	if why := handshakeWith(t, ofSecond, first); why != "" {
		t.Fatalf("the voter may not speak raft: %q", why)
	}
	change("remove", "2")
	if why := handshakeWith(t, ofSecond, first); !strings.Contains(why, "is not a controller") {
		t.Errorf("the removed voter may speak raft: %q", why)
	}
}
