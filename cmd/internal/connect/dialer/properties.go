package dialer

// This file reads TLS and SASL from the properties of a client, as Kafka's tools take them with --command-config.

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/controller/plan"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// ProtocolKey is the property with which a client chooses between PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL.
const ProtocolKey = "security.protocol"

// FromProperties checks the properties of a client, and returns a dialer with their SASL and TLS. Its error has no
// secret from a config provider.
func FromProperties(list *source.List, warnings io.Writer) (Dialer, error) {
	var d Dialer
	values := config.NewValues(list)
	properties := values.Properties()

	// These are no errors, since a client may need none of the settings, as with a CA that the system trusts.
	ofLibrdkafka := LibrdkafkaWarnings(properties)

	unused, keysErr := removeUnusedKeys(properties)
	referencesErr := list.Check(unused)
	err := errors.Join(referencesErr, list.CheckFiles(unused), keysErr)
	if err == nil {
		err = d.setUpSecurity(properties)
	}

	for _, warning := range slices.Concat(ofLibrdkafka, values.Warnings) {
		fmt.Fprintln(warnings, "warning:", warning)
	}
	return d, values.Mask(err)
}

// removeUnusedKeys deletes the keys that the security protocol does not need from properties, and returns them. Its
// error lists the mistakes in the others.
func removeUnusedKeys(properties map[string]string) (unused []string, err error) {
	protocol := strings.ToUpper(properties[ProtocolKey])
	if protocol != "" && !slices.Contains(plan.SecurityProtocols[:], protocol) {
		return nil, fmt.Errorf("%s=%s does not exist; use SASL_SSL, SSL or PLAINTEXT", ProtocolKey, protocol)
	}

	var problems []error
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		keep, err := checkClientKey(key, properties[key], protocol)
		if err != nil {
			problems = append(problems, err)
		}
		if !keep {
			unused = append(unused, key)
			delete(properties, key)
		}
	}
	return unused, errors.Join(problems...)
}

// checkClientKey decides whether a key of a client matters under a security protocol, and whether it is a mistake.
// The protocol is empty if the file names none.
func checkClientKey(key, value, protocol string) (keep bool, err error) {
	family, _, _ := strings.Cut(key, ".")
	switch {
	case key == ProtocolKey:
		return true, nil

	// The file may serve Kafka's tools too, which have many more keys. A likely typo in a key for security is not
	// dropped here, so that the checks below can refuse it.
	case protocol != "" && !isSecurityKey(key) && !config.Misspelt(key):
		return false, nil

	case family == "sasl" && UsesSASL(protocol):
		if _, err := sasl.Check(key, value); err != nil {
			return true, fmt.Errorf("%s: %w", key, err)
		}
		return true, nil

	case family == "ssl" && config.UsesTLS(protocol):
		return true, nil // Package ssl checks it when it loads the stores.

	case strings.Contains(key, ".sasl.oauthbearer.allowed."):
		return true, nil

	// A file with such a key must name its protocol. Otherwise a user who wants a secure connection, and forgets
	// that line, would get a plain one.
	case protocol == "" && value != "" && asksForSecurity(key):
		return true, fmt.Errorf("%s has no effect; add %s=SSL, SASL_SSL, SASL_PLAINTEXT or PLAINTEXT", key, ProtocolKey)
	}
	return false, nil
}

// UsesSASL reports whether a security protocol, in upper case, is SASL_PLAINTEXT or SASL_SSL.
func UsesSASL(protocol string) bool { return strings.HasPrefix(protocol, "SASL_") }

// isSecurityKey reports whether package ssl or package sasl knows a key.
func isSecurityKey(key string) bool {
	_, tlsErr := ssl.Check(key)
	_, saslErr := sasl.Check(key, "")
	return tlsErr == nil || saslErr == nil
}

// asksForSecurity reports whether a key names credentials or a store, or may be a misspelt security.protocol.
func asksForSecurity(key string) bool {
	prefixes := []string{"security.", "sasl.mechanism", "sasl.jaas.", "ssl.keystore.", "ssl.truststore."}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// setUpSecurity sets Login and TLS, as far as the security protocol needs them. It may delete keys from properties.
func (d *Dialer) setUpSecurity(properties map[string]string) (err error) {
	protocol := strings.ToUpper(properties[ProtocolKey])

	if UsesSASL(protocol) {
		login, err := sasl.NewLogin(properties)
		if err != nil {
			return fmt.Errorf("authentication with sasl.mechanism=%s: %w", properties["sasl.mechanism"], err)
		}
		d.Login = &login
	}

	if config.UsesTLS(protocol) {
		maps.DeleteFunc(properties, func(key, _ string) bool { return !strings.HasPrefix(key, "ssl.") })
		d.TLS, err = ssl.New(properties, ssl.Client)
	}
	return err
}
