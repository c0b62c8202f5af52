package source

// Kafka's TLS is Java's, so Java's options are a part of its security: they name the default trust store, turn on the check
// for revoked certificates, and disable algorithms. None of them may be dropped. This file turns an option into the ssl.*
// keys with the same effect, and refuses it if there are none. javaalgorithms.go does that for the algorithms.
//
// Unlike the limits in system.go, these options count even without Input.Variables. If they are meant for another program, a
// refusal costs a minute. If they are meant for this one, a warning lets a revoked certificate in.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// These system properties affect Java's TLS. Each of the stores has two more, which end in Password and Type.
const (
	trustStoreProperty = "javax.net.ssl.trustStore"
	keyStoreProperty   = "javax.net.ssl.keyStore"
	revocationProperty = "com.sun.net.ssl.checkRevocation"
)

// ErrJavaOption is wrapped by the error for each of Java's options for TLS that YAKt cannot obey.
var ErrJavaOption = errors.New("cannot apply Java's option")

// refuse returns the error for the system property with a name.
func (l *List) refuse(property, format string, args ...any) error {
	return fmt.Errorf("%s: %w -D%s: %s", l.variableWith(property), ErrJavaOption, property, fmt.Sprintf(format, args...))
}

// applyJavaTLS applies Java's options to each use of TLS. Without any, they secure nothing, and stop no start.
func (l *List) applyJavaTLS(in Input) (problems []error) {
	listeners := slices.DeleteFunc(l.protocols(in), func(p listenerProtocol) bool { return !strings.Contains(p.protocol, "SSL") })
	issuers := l.issuersOverTLS(in)
	if len(listeners)+len(issuers) == 0 {
		return nil
	}

	problems = append(problems, l.checkOptionFiles())
	if strings.EqualFold(l.system[revocationProperty], "true") {
		problems = append(problems, l.refuse(revocationProperty, "YAKt does not check whether a certificate is revoked; "+
			"deny the principals of revoked certificates with ACLs, or replace the CA, and then remove the option"))
	}

	policies, err := l.algorithmPolicies()
	problems = append(problems, err)
	for _, listener := range listeners {
		problems = append(problems, l.addTrustStore(listener), l.addKeyStore(listener))
		problems = append(problems, l.limitAlgorithms(listener, policies)...)
	}
	for _, issuer := range issuers {
		problems = append(problems, l.checkIssuer(issuer, policies)...)
	}
	return problems
}

// key returns the form of a key that applies only to this listener, or to the client.
func (p listenerProtocol) key(generalKey string) string {
	if p.listener == "" {
		return generalKey
	}
	return "listener.name." + p.listener + "." + generalKey
}

// lookUp returns the value of a key for this listener, or for the client.
func (p listenerProtocol) lookUp(l *List, generalKey string) (text string, isSet bool) {
	v, isSet := l.values[p.key(generalKey)]
	if !isSet {
		v, isSet = l.values[generalKey]
	}
	return v.Text, isSet
}

// hasAny reports whether one of some keys has a value for this listener, or for the client.
func (p listenerProtocol) hasAny(l *List, generalKeys ...string) bool {
	return slices.ContainsFunc(generalKeys, func(key string) bool {
		text, _ := p.lookUp(l, key)
		return text != ""
	})
}

// setFromOption gives a key a value for one listener, or for the client. property is the system property behind it.
func (l *List) setFromOption(p listenerProtocol, generalKey, text, property string) {
	key := p.key(generalKey)
	l.values[key] = Value{Key: key, Text: text, Origin: Origin{Kind: SystemProperty, Name: property}}
}

// addTrustStore makes Java's trust store that of a listener or a client without its own. Otherwise the CAs of the operating
// system would take the place of the company's.
func (l *List) addTrustStore(p listenerProtocol) error {
	if l.system[trustStoreProperty] == "" || p.hasAny(l, "ssl.truststore.location", "ssl.truststore.certificates") {
		return nil
	}
	if _, isEmpty := p.lookUp(l, "ssl.truststore.location"); isEmpty { // A template has failed, and Java's store may trust more.
		return l.refuse(trustStoreProperty, "ssl.truststore.location has no value; add one, or remove that key")
	}
	return l.addStore(p, "ssl.truststore", trustStoreProperty)
}

// addKeyStore makes Java's key store that of a client without any other credentials. Kafka never uses that store, which
// is often meant for JMX, so it must not become the identity of a node or replace a login.
func (l *List) addKeyStore(p listenerProtocol) error {
	if l.system[keyStoreProperty] == "" || p.hasAny(l, "ssl.keystore.location", "ssl.keystore.key") {
		return nil
	}

	switch {
	case p.listener != "":
		return l.refuse(keyStoreProperty, "a controller does not use that store, here as in Kafka; set ssl.keystore.location")
	case p.protocol != "SSL":
		l.warn("%s: -D%s has no effect with SASL, here as in Kafka; to present a certificate, set ssl.keystore.location",
			l.variableWith(keyStoreProperty), keyStoreProperty)
		return nil
	}
	return l.addStore(p, "ssl.keystore", keyStoreProperty)
}

// addStore sets the keys that begin with store from the system properties that begin with property.
func (l *List) addStore(p listenerProtocol, store, property string) error {
	keys := map[string]string{
		store + ".location": l.system[property],
		store + ".password": l.system[property+"Password"],
		store + ".type":     l.system[property+"Type"],
	}

	// The store is opened now, because a later error would name keys that the operator has never written.
	if _, err := ssl.New(keys, ssl.Client); err != nil {
		return l.refuse(property, "%v; correct that option and those for its password and type, or set %s.location", err, store)
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		l.setFromOption(p, key, keys[key], property)
	}
	return nil
}

// issuersOverTLS returns the uses of OAUTHBEARER that call their issuer with https.
func (l *List) issuersOverTLS(in Input) []mechanismUse {
	return slices.DeleteFunc(l.mechanismsInUse(in), func(use mechanismUse) bool {
		url, _ := use.lookUp(l, issuerURLKey(in))
		return use.mechanism != sasl.OAuthBearer || !strings.HasPrefix(strings.ToLower(url.Text), "https:")
	})
}

// checkIssuer checks Java's options for the connections to an issuer of tokens. Those have no keys in the properties, only
// options in the login module.
func (l *List) checkIssuer(use mechanismUse, policies []algorithmPolicy) (problems []error) {
	module, _ := use.lookUp(l, jaasKey)
	options := sasl.BearerOptions(module.Text)

	hasTrustStore := options["ssl.truststore.location"] != "" || options["ssl.truststore.certificates"] != ""
	if l.system[trustStoreProperty] != "" && !hasTrustStore {
		problems = append(problems, l.refuse(trustStoreProperty, "the issuer of tokens would be verified with the CAs of the "+
			"operating system; add the options ssl.truststore.location and ssl.truststore.password to the login module in %s",
			use.keys(jaasKey)[0]))
	}

	offer, err := ssl.OfferOf(options[protocolsKey], options[suitesKey])
	if err != nil {
		return problems // Package sasl reports this.
	}
	return append(problems, l.checkOffer(offer, policies, "the options of the login module in "+use.keys(jaasKey)[0])...)
}
