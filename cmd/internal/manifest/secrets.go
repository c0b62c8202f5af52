package manifest

// This file finds the passwords of users in the Secrets of the input. A Secret is checked only if a user refers to it, since
// a folder may have others for any purpose. No message quotes anything from a Secret but its name.

import (
	"encoding/base64"
	"slices"

	"go.yaml.in/yaml/v4"

	"yakt/cmd/internal/cli/password"
)

// A secret is a Secret whose data has not been read yet.
type secret struct {
	name, namespace string
	// isGenerated says that Strimzi has made it for the KafkaUser of the same name.
	isGenerated bool

	section section
	node    *yaml.Node
	top     fields
}

// A secretKeyRef says where a password is.
type secretKeyRef struct {
	name, key string
	optional  bool
}

// generatedKey is the key of the password in a Secret that Strimzi has made.
const generatedKey = "password"

func (d *decoder) keepSecret(n *yaml.Node, top fields) {
	d.nearPassword = true
	defer func() { d.nearPassword = false }()

	meta := d.mapping(top.get("metadata"), "metadata")
	madeFor := d.mapping(meta.get("labels"), "labels").get("strimzi.io/kind")
	d.secrets = append(d.secrets, secret{
		name:        d.name(meta.get("name"), "metadata.name"),
		namespace:   namespaceIn(meta),
		isGenerated: madeFor != nil && madeFor.Value == kindUser,
		section:     d.section,
		node:        n,
		top:         top,
	})
}

// readSecretKeyRef reads the field password of a user. It returns nil if that is absent or refused.
func (d *decoder) readSecretKeyRef(n *yaml.Node) *secretKeyRef {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		d.refuse(n, "a password never stands in a user; refer to a Secret with valueFrom.secretKeyRef, or use --password-file")
		return nil
	}
	for _, step := range [][2]string{{"password", "valueFrom"}, {"valueFrom", "secretKeyRef"}} {
		parent, child := step[0], step[1]
		if n = d.required(n, d.record(n, parent, child), parent, child); n == nil {
			return nil
		}
	}

	all := d.record(n, "secretKeyRef", "name", "key", "optional")
	ref := &secretKeyRef{
		name:     d.name(d.required(n, all, "secretKeyRef", "name"), "the name of a Secret"),
		key:      d.name(d.required(n, all, "secretKeyRef", "key"), "the key of a Secret"),
		optional: d.isTrue(all.get("optional"), "optional"),
	}
	if ref.name == "" || ref.key == "" {
		return nil
	}
	return ref
}

func indexSecrets(all []secret) map[string][]secret {
	byName := map[string][]secret{}
	for _, s := range all {
		byName[s.name] = append(byName[s.name], s)
	}
	return byName
}

// findPassword adds the password of an object's user to the input, if a Secret has it.
func (c *contents) findPassword(in *Input, o *object, secrets map[string][]secret) {
	ref := secretKeyRef{name: o.name, key: generatedKey, optional: true}
	if o.password != nil {
		ref = *o.password
	}
	candidates := slices.DeleteFunc(slices.Clone(secrets[ref.name]), func(s secret) bool {
		isElsewhere := s.namespace != o.namespace && s.namespace != "" && o.namespace != ""
		// Any other Secret with the user's name may be for another service, and must not replace a working password.
		return isElsewhere || o.password == nil && !s.isGenerated
	})

	switch {
	case o.unmanaged:
	case len(candidates) > 1:
		c.mistakes.add(candidates[1].position(), "the Secret %q is repeated from %s; keep one of the two", ref.name, candidates[0].position())
	case len(candidates) == 1:
		d := decoder{section: candidates[0].section, nearPassword: true}
		if value, ok := d.passwordIn(candidates[0], ref, o.at); ok {
			in.Passwords[o.user.Name] = value
		}
		c.mistakes = append(c.mistakes, d.mistakes...)
	case o.password != nil:
		in.MissingSecrets[o.user.Name] = ref.name
	}
}

func (s secret) position() Position { return s.section.position(s.node.Line) }

// passwordIn returns a value of a Secret. As in Kubernetes, stringData wins over data. user is where the reference stands.
func (d *decoder) passwordIn(s secret, ref secretKeyRef, user Position) (_ string, ok bool) {
	if s.top.get("sops") != nil { // Its values are text too, and would become the password.
		d.refuse(s.node, "the Secret %q is encrypted; apply the output of sops --decrypt", s.name)
		return "", false
	}
	d.checkKeys(s.top, "a Secret", "apiVersion", "kind", "metadata", "type", "immutable", "data", "stringData")
	plain := d.mapping(s.top.get("stringData"), "stringData").get(ref.key)
	encoded := d.mapping(s.top.get("data"), "data").get(ref.key)

	n := plain
	if n == nil {
		n = encoded
	}
	if n == nil {
		if !ref.optional {
			d.refuse(s.node, "the Secret %q lacks the key that the user at %s refers to", s.name, user)
		}
		return "", false
	}

	value, ok := d.scalar(n, "the password")
	if !ok {
		return "", false
	}
	// A random password may contain any signs, so only a whole placeholder counts.
	if placeholder.FindString(value) == value && value != "" && !isLiteral(n) {
		d.refuse(n, "the password is %s", unrendered)
		return "", false
	}
	if n == encoded && plain == nil {
		decoded, err := base64.StdEncoding.DecodeString(value)
		if err != nil {
			d.refuse(n, "the password is not base64; encode it, or put it under stringData")
			return "", false
		}
		value = string(decoded)
	}
	if err := password.Check(value); err != nil {
		d.refuse(n, "%v", err)
		return "", false
	}
	return value, true
}
