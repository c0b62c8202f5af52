package dev

// This file has the nodes' settings for TLS, logins and ACLs. All listeners of a cluster have the same security protocol.

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/cmd/internal/connect/dialer"
	"yakt/wire/sasl"
)

// TLSMode says who shows a certificate.
type TLSMode string

const (
	// NoTLS is the default.
	NoTLS TLSMode = ""
	// ServerTLS gives the nodes certificates.
	ServerTLS TLSMode = "server"
	// MutualTLS also demands one of each client.
	MutualTLS TLSMode = "mutual"
)

const (
	authorizerKey = "authorizer.class.name"
	superUsersKey = "super.users"
	mechanismsKey = "sasl.enabled.mechanisms"
	// nodeClientFile has the properties with which the controllers and this process connect to the nodes.
	nodeClientFile = "node-client.properties"
)

// Security describes what the nodes demand of a connection. The zero value demands nothing.
type Security struct {
	// User and Password are the account with which brokers and controllers log in to each other, by PLAIN, because SCRAM
	// needs a quorum first. Clients use SCRAM.
	User     string `json:"user"`
	Password string `json:"password"`
	// SuperUsers turns on the authorizer. The nodes are super users too.
	SuperUsers []string `json:"superUsers"`
	TLS        TLSMode  `json:"tls"`
}

func (s Security) demandsLogin() bool { return s.User != "" }

// authenticates reports whether a client has to prove who it is.
func (s Security) authenticates() bool { return s.demandsLogin() || s.TLS == MutualTLS }

// protocol returns the security protocol of all listeners. It is also the name of the brokers' first listener.
func (s Security) protocol() string {
	switch {
	case s.demandsLogin() && s.TLS != NoTLS:
		return "SASL_SSL"
	case s.demandsLogin():
		return "SASL_PLAINTEXT"
	case s.TLS != NoTLS:
		return "SSL"
	}
	return config.Plaintext
}

// account returns that of the nodes.
func (s Security) account() User { return User{Name: s.User, Password: s.Password} }

// jaasEscapes is for a value in double quotes in a sasl.jaas.config.
var jaasEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// loginModule returns a sasl.jaas.config that logs in as own, unless that is zero. With PLAIN, it also accepts some users.
func loginModule(mechanism string, own User, accepted ...User) string {
	module := "org.apache.kafka.common.security.scram.ScramLoginModule required"
	if mechanism == sasl.Plain {
		module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
	}
	if own != (User{}) {
		module += fmt.Sprintf(` username="%s" password="%s"`, own.Name, jaasEscapes.Replace(own.Password))
	}
	for _, user := range accepted {
		option := "user_" + user.Name
		if strings.ContainsAny(option, "@+") { // These would end an unquoted word.
			option = `"` + option + `"`
		}
		module += fmt.Sprintf(` %s="%s"`, option, jaasEscapes.Replace(user.Password))
	}
	return module + ";"
}

// withAuthorizer returns a user's properties together with those of the SuperUsers. Any authorizer gets the nodes as super
// users, because a broker that is denied shuts down.
func (s Security) withAuthorizer(overrides map[string]string) map[string]string {
	properties := map[string]string{}
	if len(s.SuperUsers) > 0 {
		properties[authorizerKey] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	}
	maps.Copy(properties, overrides)
	if properties[authorizerKey] == "" || !s.authenticates() {
		return properties
	}

	nodes := []string{s.User}
	if !s.demandsLogin() {
		nodes = []string{"CN=" + controllerName, "CN=" + brokerName}
	}
	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(nodes, s.SuperUsers))))
	properties[superUsersKey] = strings.TrimSuffix("User:"+strings.Join(names, ";User:")+";"+overrides[superUsersKey], ";")
	return properties
}

// listenerProperties returns what a listener of any node demands. With logins, it accepts SCRAM, and PLAIN of some users.
// own is the user with which the node logs in to listeners of the same name, and may be zero.
func (s Security) listenerProperties(listener string, own User, plainUsers []User) map[string]string {
	prefix := config.PrefixOf(listener)
	properties := map[string]string{}
	if s.TLS == MutualTLS {
		properties[prefix+"ssl.client.auth"] = "required"
	}
	if !s.demandsLogin() {
		return properties
	}

	mechanisms := []string{sasl.ScramSHA512, sasl.ScramSHA256}
	for _, mechanism := range mechanisms {
		properties[prefix+strings.ToLower(mechanism)+".sasl.jaas.config"] = loginModule(mechanism, User{})
	}
	if len(plainUsers) > 0 {
		mechanisms = append(mechanisms, sasl.Plain)
		properties[prefix+"plain.sasl.jaas.config"] = loginModule(sasl.Plain, own, plainUsers...)
	}
	properties[prefix+mechanismsKey] = strings.Join(mechanisms, ",")
	return properties
}

// nodeProperties returns the properties of a listener that other nodes connect to, and those for the login at a controller.
func (s Security) nodeProperties(listener string, plainUsers []User) map[string]string {
	account := s.account()
	properties := s.listenerProperties(listener, account, append([]User{account}, plainUsers...))
	if s.demandsLogin() {
		// Kafka checks the mechanism between brokers against the general key, and a user's properties may override it.
		ofListener := config.PrefixOf(listener) + mechanismsKey
		properties[mechanismsKey] = properties[ofListener]
		delete(properties, ofListener)

		properties["sasl.mechanism.controller.protocol"] = sasl.Plain
		properties[config.PrefixOf(controllerListener)+"plain.sasl.jaas.config"] = loginModule(sasl.Plain, account, account)
	}
	return properties
}

// PrepareControllers writes the files of TLS into a cluster's folder, and returns the properties that secure a controller.
func (s Security) PrepareControllers(dir string) (map[string]string, error) {
	properties := s.withAuthorizer(s.nodeProperties(controllerListener, nil))
	properties["listener.security.protocol.map"] = controllerListener + ":" + s.protocol()
	if s.TLS == NoTLS {
		return properties, nil
	}

	ca, err := openAuthority(dir)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(tlsPath(dir, caFile), []byte(ca.certificate), 0o600); err != nil {
		return nil, err
	}
	if err := ca.issueFile(tlsPath(dir, nodeCertFile), controllerName, localHosts...); err != nil {
		return nil, err
	}
	if s.TLS == MutualTLS {
		properties[config.HealthKey] = "off" // Otherwise each controller would open a further port.
		if err := ca.issueFile(tlsPath(dir, clientCertFile), clientName); err != nil {
			return nil, err
		}
	}
	maps.Copy(properties, controllerStores(dir))
	return properties, nil
}

// ClientFiles returns the paths of the CA's certificate, and of a client's certificate and key. Each is empty if a client
// does not need it.
func (s Security) ClientFiles(dir string) (ca, credential string) {
	if s.TLS != NoTLS {
		ca = tlsPath(dir, caFile)
	}
	if s.TLS == MutualTLS {
		credential = tlsPath(dir, clientCertFile)
	}
	return ca, credential
}

func controllerStores(dir string) map[string]string {
	return map[string]string{
		"ssl.keystore.type":       "PEM",
		"ssl.keystore.location":   tlsPath(dir, nodeCertFile),
		"ssl.truststore.type":     "PEM",
		"ssl.truststore.location": tlsPath(dir, caFile),
	}
}

// brokerProperties returns the properties that secure the first listener of a broker, and its connections to other nodes.
func (s Security) brokerProperties(plainUsers []User) map[string]string {
	properties := s.nodeProperties(s.protocol(), plainUsers)
	if s.demandsLogin() {
		properties["sasl.mechanism.inter.broker.protocol"] = sasl.Plain
	}
	return properties
}

// brokerStores returns the properties with a new certificate for brokers that also have some further hosts.
func (s Security) brokerStores(dir string, hosts []string) (map[string]string, error) {
	if s.TLS == NoTLS {
		return nil, nil
	}
	ca, err := readAuthority(dir)
	if err != nil {
		return nil, err
	}
	own, err := ca.issue(brokerName, slices.Concat(localHosts, hosts)...)
	if err != nil {
		return nil, err
	}
	stores := ca.trustStore()
	maps.Copy(stores, own.keyStore())
	return stores, nil
}

// prepareNodeClient writes the nodeClientFile, and returns a dialer with the same settings.
func (s Security) prepareNodeClient(dir string) (dialer.Dialer, error) {
	if s.protocol() == config.Plaintext {
		return dialer.Dialer{}, nil
	}
	properties := map[string]string{dialer.ProtocolKey: s.protocol()}
	if s.demandsLogin() {
		properties["sasl.mechanism"] = sasl.Plain
		properties["sasl.jaas.config"] = loginModule(sasl.Plain, s.account())
	}
	if s.TLS != NoTLS {
		maps.Copy(properties, controllerStores(dir))
	}

	file := filepath.Join(dir, nodeClientFile)
	if err := writeProperties(file, properties); err != nil {
		return dialer.Dialer{}, err
	}
	list, err := source.Read(source.Input{File: file, Client: true})
	if err != nil {
		return dialer.Dialer{}, err
	}
	return dialer.FromProperties(list, io.Discard)
}

// queryProperties returns the properties that make a controller use that file. Without it, the controller could not compare
// the replicas' logs after an outage.
func (s Security) queryProperties(dir string) map[string]string {
	properties := map[string]string{}
	if s.protocol() == config.Plaintext {
		return properties
	}
	properties[config.BrokerClientConfigKey] = filepath.Join(dir, nodeClientFile)
	properties[config.BrokerClientListenerKey] = s.protocol()
	if s.TLS == NoTLS {
		properties[config.BrokerClientUnverifiedKey] = "true" // The password does not leave this machine.
	}
	return properties
}
