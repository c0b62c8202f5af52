package manifest

// This file reads a KafkaUser, and a KafkaClient, which is YAKt's kind for all that a KafkaUser cannot say.

import (
	"slices"

	"go.yaml.in/yaml/v4"

	"yakt/cmd/internal/cli/password"
	"yakt/httpapi/api"
)

const (
	// userPrefix turns the name of a user into its principal.
	userPrefix = "User:"
	// commonNamePrefix turns the name of a KafkaUser with a certificate into that of its user.
	commonNamePrefix = "CN="

	// These are the values of a KafkaUser's authentication.type.
	withSCRAM       = "scram-sha-512"
	withTLS         = "tls"
	withExternalTLS = "tls-external"
)

var quotaKeys = vocabulary{
	words:     []string{"producerByteRate", "consumerByteRate", "requestPercentage", "controllerMutationRate", "connectionCreationRate"},
	inKafka:   []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"},
	inStrimzi: 4,
}

func (d *decoder) readUser(o *object, n *yaml.Node) {
	spec := d.record(n, "spec", "authentication", "authorization", "quotas", "template")

	d.nearPassword = true
	authentication := spec.get("authentication")
	login := d.record(authentication, "authentication", "type", "password", "validityDays", "renewalDays")
	loginType := ""
	if !isNull(authentication) {
		loginType = d.choice(d.required(authentication, login, "authentication", "type"), "authentication.type", withSCRAM, withTLS, withExternalTLS)
	}
	o.password = d.readSecretKeyRef(login.get("password"))
	d.nearPassword = false

	name := o.name
	switch loginType {
	case withSCRAM:
		o.user = &api.UserSpec{Name: name, Mechanisms: []string{password.SHA512}, Unmanaged: o.unmanaged}
	case withTLS, withExternalTLS:
		name = commonNamePrefix + name
		if o.password != nil {
			d.refuse(login.get("password"), "a user with a certificate has no password; remove it, or use the type %s", withSCRAM)
		}
	}

	authorization := d.record(spec.get("authorization"), "authorization", "type", "acls")
	d.choice(authorization.get("type"), "authorization.type", "simple")

	// Both are listed even if they are empty, so that an ACL or a quota that has left the file is removed.
	d.readACLs(o, userPrefix+name, authorization.get("acls"))
	d.readQuotas(o, api.Entity{User: &name}, spec.get("quotas"))
}

// readClient reads a spec whose subject is a whole user, only the ACLs of a principal, or only the quotas of an entity.
func (d *decoder) readClient(o *object, n *yaml.Node) {
	spec := d.mapping(n, "spec")
	switch {
	case spec.get("user") != nil:
		d.checkKeys(spec, "the spec of a user", "user", "authentication", "acls", "quotas")
		name := d.name(spec.get("user"), "user")
		d.readMechanisms(o, name, spec.get("authentication"))
		d.readACLs(o, userPrefix+name, spec.get("acls"))
		d.readQuotas(o, api.Entity{User: &name}, spec.get("quotas"))
	case spec.get("principal") != nil:
		d.checkKeys(spec, "the spec of a principal", "principal", "acls")
		d.readACLs(o, d.name(spec.get("principal"), "principal"), spec.get("acls"))
	case spec.get("entity") != nil:
		d.checkKeys(spec, "the spec of an entity", "entity", "quotas")
		d.readQuotas(o, d.readEntity(spec.get("entity")), spec.get("quotas"))
	default:
		d.mistakes.add(o.at, "the spec of a %s needs one of the fields user, principal and entity", kindClient)
	}
}

// readMechanisms reads the authentication of a KafkaClient.
func (d *decoder) readMechanisms(o *object, user string, n *yaml.Node) {
	if isNull(n) {
		return
	}
	d.nearPassword = true
	defer func() { d.nearPassword = false }()

	login := d.record(n, "authentication", "mechanisms", "password")
	o.password = d.readSecretKeyRef(login.get("password"))
	o.user = &api.UserSpec{Name: user, Unmanaged: o.unmanaged}
	for _, item := range d.list(login.get("mechanisms"), "mechanisms") {
		o.user.Mechanisms = append(o.user.Mechanisms, d.choice(item, "mechanisms", password.SHA256, password.SHA512))
	}
	if len(o.user.Mechanisms) == 0 {
		d.refuse(n, "authentication lists no mechanisms; add %s, %s or both", password.SHA256, password.SHA512)
	}
	slices.Sort(o.user.Mechanisms)
	o.user.Mechanisms = slices.Compact(o.user.Mechanisms)
}

func (d *decoder) readEntity(n *yaml.Node) api.Entity {
	parts := d.record(n, "entity", "user", "defaultUser", "clientId", "defaultClientId", "ip", "defaultIp")
	nameOf := func(key string) *string {
		if name, ok := d.text(parts.get(key), key); ok {
			return &name
		}
		return nil
	}

	mistakesBefore := len(d.mistakes)
	entity := api.Entity{
		User: nameOf("user"), DefaultUser: d.isTrue(parts.get("defaultUser"), "defaultUser"),
		ClientID: nameOf("clientId"), DefaultClientID: d.isTrue(parts.get("defaultClientId"), "defaultClientId"),
		IP: nameOf("ip"), DefaultIP: d.isTrue(parts.get("defaultIp"), "defaultIp"),
	}
	if entity == (api.Entity{}) && len(d.mistakes) == mistakesBefore {
		d.refuse(n, "entity names nobody; add user, clientId or ip, or a default such as defaultUser: true")
	}
	return entity
}

func (d *decoder) readQuotas(o *object, entity api.Entity, n *yaml.Node) {
	o.quota = &api.QuotaSpec{Entity: entity, Unmanaged: o.unmanaged}
	for _, f := range d.record(n, "quotas", quotaKeys.of(o.kind)...) {
		key := quotaKeys.toKafka(f.key.Value)
		if key == "" {
			continue
		}
		if o.quota.Quotas == nil {
			o.quota.Quotas = map[string]float64{}
		}
		o.quota.Quotas[key] = d.number(f.value, f.key.Value)
	}
}
