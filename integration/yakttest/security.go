package yakttest

// This file gives a cluster its users and ACLs.

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// ownUser is the super user with which the controllers, the real brokers and this package log in.
const ownUser = "yakttest"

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

// securityArgs returns the arguments of a controller that demands a login. password is that of ownUser, who uses PLAIN,
// because SCRAM needs a quorum first.
func (o Options) securityArgs(password string) (args []string) {
	properties := []string{
		"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256,PLAIN",
		"sasl.mechanism.controller.protocol=PLAIN",
		"listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " +
			fmt.Sprintf("username=%[1]q password=%[2]q user_%[1]s=%[2]q;", ownUser, password),
	}
	if o.hasAuthorizer() {
		properties = append(properties,
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:"+strings.Join(o.allSuperUsers(), ";User:"))
	}

	for _, property := range properties {
		args = append(args, "--override", property)
	}
	return args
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
