package yakttest

// This file gives a cluster its users, ACLs and TLS.

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"os"
)

// ownUser is the super user with which the controllers, the real brokers and this package log in.
const ownUser = "yakttest"

// TLSMode says who shows a certificate. The zero value means no TLS.
type TLSMode string

const (
	// ServerTLS gives the nodes certificates.
	ServerTLS TLSMode = "server"
	// MutualTLS also demands one of each client.
	MutualTLS TLSMode = "mutual"
)

// An ACL allows or denies an operation. Its fields take Kafka's names.
type ACL struct {
	// Principal is a name such as User:alice.
	Principal string `json:"principal"`
	// Operation is a name such as CREATE, DESCRIBE or ALL.
	Operation string `json:"operation"`
	// ResourceType is a name such as TOPIC, GROUP or CLUSTER.
	ResourceType string `json:"resourceType"`
	// ResourceName is a name, a prefix, or * for all. The cluster is called kafka-cluster.
	ResourceName string `json:"resourceName"`
	// PatternType is LITERAL, which is the default, or PREFIXED.
	PatternType string `json:"patternType,omitempty"`
	// PermissionType is ALLOW, which is the default, or DENY.
	PermissionType string `json:"permissionType"`
	// Host is the client's IP address. The default is any.
	Host string `json:"host,omitempty"`
}

func (o Options) hasAuthorizer() bool { return len(o.ACLs) > 0 || len(o.SuperUsers) > 0 }

// allSuperUsers returns the names for super.users, or nil without an authorizer.
func (o Options) allSuperUsers() []string {
	if !o.hasAuthorizer() {
		return nil
	}
	return append([]string{ownUser}, o.SuperUsers...)
}

// checkSecurity refuses options that would not have the effect which a test expects.
func (o Options) checkSecurity() error {
	if o.TLS != "" && o.TLS != ServerTLS && o.TLS != MutualTLS {
		return fmt.Errorf("Options.TLS is %q; use ServerTLS or MutualTLS", o.TLS)
	}
	if len(o.ACLs) > 0 && len(o.Users) == 0 {
		return errors.New("ACLs apply only to clients that log in; add Options.Users")
	}
	if _, taken := o.Users[ownUser]; taken {
		return fmt.Errorf("the user %q is reserved; choose another name in Options.Users", ownUser)
	}
	for _, name := range o.SuperUsers {
		if _, known := o.Users[name]; !known {
			return fmt.Errorf("the super user %q has no password; add it to Options.Users", name)
		}
	}
	return nil
}

// randomPassword returns a password for ownUser.
func randomPassword() (string, error) {
	random := make([]byte, 16)
	_, err := rand.Read(random)
	return hex.EncodeToString(random), err
}

// securityFields describes the security to the program. password is that of ownUser, or empty.
func (o Options) securityFields(password string) fields {
	security := fields{"tls": o.TLS, "superUsers": o.allSuperUsers()}
	if password != "" {
		security["user"], security["password"] = ownUser, password
	}
	return security
}

// secure lets the program write the certificates into a directory, and returns the arguments that secure a controller.
// It prepares this package's own requests for them.
func (n *nodes) secure(binary, dir string, o Options) (args []string, err error) {
	if len(o.Users) == 0 && o.TLS == "" {
		return nil, nil
	}
	if len(o.Users) > 0 {
		if n.password, err = randomPassword(); err != nil {
			return nil, err
		}
	}

	program, err := startAgent(binary)
	if err != nil {
		return nil, err
	}
	defer program.endProcess()
	secured, err := program.call(fields{"op": "secure", "options": fields{"dir": dir, "security": o.securityFields(n.password)}})
	if err != nil {
		return nil, fmt.Errorf("cannot set up TLS and logins: %w; is yakt from the same release as this folder?", err)
	}
	if o.TLS != "" {
		n.tls, err = loadTLSConfig(secured.CAFile, secured.CredentialFile)
		n.http = newHTTPClient(n.tls)
	}
	return secured.ControllerArgs, err
}

// loadTLSConfig returns the config of a client. credentialFile has its certificate and key, and may be empty.
func loadTLSConfig(caFile, credentialFile string) (*tls.Config, error) {
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	if credentialFile == "" {
		return config, nil
	}
	own, err := tls.LoadX509KeyPair(credentialFile, credentialFile)
	config.Certificates = []tls.Certificate{own}
	return config, err
}

// createUsersAndACLs stores the users and ACLs of the options.
func (n *nodes) createUsersAndACLs(leader *controller, o Options) error {
	for name, password := range o.Users {
		if err := n.request(leader, "PUT", "/v1/users/"+url.PathEscape(name), map[string]string{"password": password}, nil); err != nil {
			return fmt.Errorf("cannot create the user %q: %w", name, err)
		}
	}
	for _, acl := range o.ACLs {
		if acl.PermissionType == "" {
			acl.PermissionType = "ALLOW"
		}
		if err := n.request(leader, "POST", "/v1/acls", acl, nil); err != nil {
			return fmt.Errorf("cannot create the ACL %+v: %w", acl, err)
		}
	}
	return nil
}
