//go:build linux

package hunt

import (
	"fmt"
	"os"
	"strings"

	"yakt/integration/harness"
)

// settings of a controller count from its next start.
type settings struct {
	// program is the path of YAKt's binary. It is empty for Apache's controller.
	program string
	// sends is the password with which it logs in to other controllers.
	sends string
	// expects is the password that it demands of them.
	expects string
	// listed are the controllers that its settings name. Brokers have such a list too.
	listed []*machine
	// founds is set for the node that starts the cluster, until the quorum is complete.
	founds bool
	// joins gives the node -e, also where the layout has another way to find the others.
	joins bool
	// waits gives the node --wait, so that only `yakt quorum add` makes it a member.
	waits bool
}

const (
	// password is that of all users in a cluster with SASL.
	password    = "secret"
	loginModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	// listenerLogin is the property with the users of the controllers' listener.
	listenerLogin = "listener.name.controller.plain.sasl.jaas.config="
)

// protocols has Kafka's name for each kind of security.
var protocols = map[security]string{
	noSecurity: "PLAINTEXT", mutualTLS: "SSL", saslPlain: "SASL_PLAINTEXT", saslOverTLS: "SASL_SSL",
}

// advertised returns the HOST:PORT in a controller's own advertised.listeners.
func (c *cluster) advertised(m *machine) string {
	if c.layout.naming == byAddress {
		return fmt.Sprint(m.address().Addr(), ":", m.port)
	}
	return fmt.Sprint(m.hostName(), ":", m.port)
}

// listedAs returns the HOST:PORT by which lists and commands name a controller.
func (c *cluster) listedAs(m *machine) string {
	if c.layout.naming == byAlias {
		return fmt.Sprint(m.name, ":", m.port)
	}
	return c.advertised(m)
}

// addressList returns a list of HOST:PORT.
func (c *cluster) addressList(controllers []*machine) string {
	var entries []string
	for _, m := range controllers {
		entries = append(entries, c.listedAs(m))
	}
	return strings.Join(entries, ",")
}

// memberList returns a list in which each entry has an id, the separator and an address.
func (c *cluster) memberList(controllers []*machine, separator string) string {
	var entries []string
	for _, m := range controllers {
		entries = append(entries, fmt.Sprint(m.id, separator, c.listedAs(m)))
	}
	return strings.Join(entries, ",")
}

// configure writes the properties of a server. YAKt and Apache's controller get the same ones.
func (c *cluster) configure(m *machine) error {
	lines := []string{
		fmt.Sprint("node.id=", m.id),
		"log.dirs=" + m.data(),
		"controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:" + protocols[c.layout.security],
	}
	if m.isBroker() {
		lines = append(lines,
			"process.roles=broker",
			"listeners=PLAINTEXT://"+m.address().String(),
			"controller.socket.timeout.ms=5000", // as docs/install/production.md advises
			"initial.broker.registration.timeout.ms=600000",
			"log.cleaner.dedupe.buffer.size=2000000",
			"log.index.size.max.bytes=4096",
		)
	} else {
		lines = append(lines,
			"process.roles=controller",
			fmt.Sprint("listeners=CONTROLLER://:", m.address().Port()),
			"advertised.listeners=CONTROLLER://"+c.advertised(m),
			"metadata.log.max.record.bytes.between.snapshots=300000", // about twice a minute
		)
	}
	lines = append(lines, c.securityProperties(m)...)
	lines = append(lines, c.quorumProperties(m)...)
	lines = append(lines, m.extraProperties...)
	return writeProperties(m.file(), lines)
}

func (c *cluster) securityProperties(m *machine) []string {
	user := controllerUser
	if m.isBroker() {
		user = brokerUser
	}
	switch c.layout.security {
	case mutualTLS:
		return append(c.certificates.properties(user), "ssl.client.auth=required")
	case saslPlain:
		return saslProperties(m)
	case saslOverTLS:
		return append(c.certificates.properties(user), saslProperties(m)...)
	}
	return nil
}

func saslProperties(m *machine) []string {
	lines := []string{"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN"}
	if m.isBroker() {
		return append(lines, listenerLogin+loginModule+fmt.Sprintf("username=%q password=%q;", brokerUser, password))
	}
	users := fmt.Sprintf("username=%q password=%q user_controller=%q user_broker=%[4]q user_client=%[4]q;",
		controllerUser, m.sends, m.expects, password)
	return append(lines, listenerLogin+loginModule+users, "yakt.allow.cleartext.passwords=true")
}

// quorumProperties returns the list of controllers, unless the server gets it as a flag or not at all.
func (c *cluster) quorumProperties(m *machine) []string {
	switch {
	case len(m.listed) == 0:
		return nil
	case c.layout.discovery == voterList:
		return []string{"controller.quorum.voters=" + c.memberList(m.listed, "@")}
	case c.layout.discovery == bootstrapServers || m.isBroker():
		return []string{"controller.quorum.bootstrap.servers=" + c.addressList(m.listed)}
	}
	return nil
}

// serverCommand returns the command line of one of YAKt's controllers.
func (c *cluster) serverCommand(m *machine) []string {
	words := []string{m.program, "server", "--config", m.file(), "--cluster-id", clusterID}
	if m.founds {
		if c.layout.discovery == bootstrapServers {
			words = append(words, "--standalone")
		}
		return words
	}

	listIsFlag := c.layout.discovery == joining || c.layout.discovery == adding
	if len(m.listed) > 0 && (listIsFlag || m.joins) {
		peers := m.listed
		if c.layout.naming == byAlias {
			peers = without(peers, m) // A node refuses an -e that has another spelling of its own address.
		}
		words = append(words, "-e", c.memberList(peers, "/"))
	}
	if m.waits {
		words = append(words, "--wait")
	}
	return words
}

// clientLogin returns the credentials of the hunt's own connections to controllers.
func (c *cluster) clientLogin() harness.Login {
	var login harness.Login
	if c.layout.security.usesTLS() {
		login.TLS = c.certificates.client
	}
	if c.layout.security.usesSASL() {
		login = login.WithPlain(clientUser, password)
	}
	return login
}

// commandProperties returns the same credentials for the file behind --command-config.
func (c *cluster) commandProperties() []string {
	lines := []string{"security.protocol=" + protocols[c.layout.security]}
	if c.layout.security.usesTLS() {
		lines = append(lines, c.certificates.properties(clientUser)...)
	}
	if c.layout.security.usesSASL() {
		login := loginModule + fmt.Sprintf("username=%q password=%q;", clientUser, password)
		lines = append(lines, "sasl.mechanism=PLAIN", "sasl.jaas.config="+login)
	}
	return lines
}

func writeProperties(file string, lines []string) error {
	return os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}
