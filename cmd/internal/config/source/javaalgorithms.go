package source

// This file obeys the options with which Java's TLS is limited to certain algorithms. Most entries of such a policy name
// something that YAKt never uses. A version of TLS is turned off. Any other entry that YAKt would break stops the start.

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"yakt/records/properties"
	"yakt/wire/ssl"
)

const (
	protocolsKey = "ssl.enabled.protocols"
	suitesKey    = "ssl.cipher.suites"

	// securityFileProperty names a file that overrides the JVM's java.security.
	securityFileProperty = "java.security.properties"
	// groupsProperty lists the only curves and groups for a key exchange.
	groupsProperty = "jdk.tls.namedGroups"
)

// policyNames are the security properties that list disabled algorithms.
var policyNames = []string{"jdk.tls.disabledAlgorithms", "jdk.certpath.disabledAlgorithms", "jdk.disabled.namedCurves"}

// curves are those that Go's TLS uses for its key exchanges, alone or as half of a hybrid.
var curves = []string{"x25519", "secp256r1", "secp384r1", "secp521r1"}

// An algorithmPolicy is one list of disabled algorithms.
type algorithmPolicy struct {
	// name is one of policyNames.
	name string
	// property is the system property that has the list, or names its file.
	property string
	entries  []string
}

// algorithmPolicies returns the lists of disabled algorithms. Java reads them only from a file. One in a -D option counts
// too, because whoever has written it relies on it.
func (l *List) algorithmPolicies() ([]algorithmPolicy, error) {
	inFile, err := l.readSecurityFile()

	var policies []algorithmPolicy
	for _, name := range policyNames {
		policies = append(policies,
			algorithmPolicy{name: name, property: securityFileProperty, entries: splitList(inFile[name])},
			algorithmPolicy{name: name, property: name, entries: splitList(strings.Trim(l.system[name], `"'`))})
	}
	return policies, err
}

// readSecurityFile returns the properties in the file of securityFileProperty. It refuses those that hide a policy.
func (l *List) readSecurityFile() (map[string]string, error) {
	location := l.system[securityFileProperty]
	if location == "" {
		return nil, nil
	}

	var content []byte
	var list []properties.Property
	file, err := l.localPath(location)
	if err == nil {
		content, err = properties.ReadFile(file)
	}
	if errors.Is(err, fs.ErrNotExist) && !strings.Contains(file, "://") { // Java goes on without the file too.
		l.warn("%s: -D%s has no effect: %v", l.variableWith(securityFileProperty), securityFileProperty, err)
		return nil, nil
	}
	if err == nil {
		list, err = properties.Parse(content, properties.Latin1)
	}
	if err != nil {
		return nil, l.refuse(securityFileProperty, "%v; name a readable file", err)
	}

	all := map[string]string{}
	for _, property := range list {
		all[property.Key] = property.Value
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		switch {
		case key == "include":
			return all, l.refuse(securityFileProperty, "YAKt does not follow include; copy the properties into %s", file)
		case strings.HasPrefix(key, "security.provider.") && strings.Contains(strings.ToUpper(all[key]), "FIPS"):
			return all, l.refuse(securityFileProperty, "YAKt cannot load the FIPS provider in %s; remove it", key)
		}
	}
	return all, nil
}

// limitAlgorithms applies the options for algorithms to a listener or a client.
func (l *List) limitAlgorithms(p listenerProtocol, policies []algorithmPolicy) []error {
	ofSide := "jdk.tls.server."
	if p.listener == "" {
		ofSide = "jdk.tls.client."
	}

	// As in Kafka, the keys override Java's lists of enabled protocols and suites. Nothing overrides a disabled algorithm.
	if allowed := splitList(l.system[ofSide+"protocols"]); len(allowed) > 0 && !p.hasAny(l, protocolsKey) {
		l.turnOffProtocols(p, ofSide+"protocols", func(protocol string) bool {
			return protocol < slices.Min(allowed) // A newer version is no less secure. The names sort by age.
		})
	}
	for _, policy := range policies {
		l.turnOffProtocols(p, policy.property, func(protocol string) bool {
			return slices.ContainsFunc(policy.entries, func(entry string) bool { return strings.EqualFold(entry, protocol) })
		})
	}

	offer, err := l.offerOf(p)
	if err != nil {
		return nil // Package ssl reports this later.
	}
	problems := l.checkOffer(offer, policies, "the properties")

	allowedSuites := splitList(l.system[ofSide+"cipherSuites"])
	isUnlisted := func(suite string) bool { return !slices.Contains(allowedSuites, suite) }
	if len(allowedSuites) > 0 && !p.hasAny(l, suitesKey) && slices.ContainsFunc(offer.Suites, isUnlisted) {
		problems = append(problems, l.refuse(ofSide+"cipherSuites", "list those suites in %s, which Kafka obeys too", suitesKey))
	}
	if l.system[ofSide+"SignatureSchemes"] != "" {
		problems = append(problems, l.refuse(ofSide+"SignatureSchemes", "YAKt cannot turn off signature schemes; remove the option"))
	}
	return problems
}

// offerOf returns the protocols and suites of a listener or a client.
func (l *List) offerOf(p listenerProtocol) (ssl.Offer, error) {
	protocols, _ := p.lookUp(l, protocolsKey)
	suites, _ := p.lookUp(l, suitesKey)
	return ssl.OfferOf(protocols, suites)
}

// turnOffProtocols removes versions of TLS from a listener or a client. It never removes the last one, which checkOffer
// then refuses.
func (l *List) turnOffProtocols(p listenerProtocol, property string, isForbidden func(protocol string) bool) {
	offer, _ := l.offerOf(p) // After an error, there is nothing to remove.
	remaining := slices.DeleteFunc(slices.Clone(offer.Protocols), isForbidden)
	if len(remaining) > 0 && len(remaining) < len(offer.Protocols) {
		l.setFromOption(p, protocolsKey, strings.Join(remaining, ","), property)
	}
}

// checkOffer returns an error for each policy that handshakes with an offer could break. place is where the offer is set.
func (l *List) checkOffer(offer ssl.Offer, policies []algorithmPolicy, place string) (problems []error) {
	for _, policy := range policies {
		broken := slices.DeleteFunc(slices.Clone(policy.entries), func(entry string) bool { return !mayUse(offer, entry) })
		if len(broken) > 0 {
			problems = append(problems, l.refuse(policy.property, "%s disables %s, which YAKt would accept; to turn off a protocol "+
				"or a suite, set %s or %s in %s; remove any other entry", policy.name, strings.Join(broken, " and "), protocolsKey, suitesKey, place))
		}
	}

	groups := splitList(strings.ToLower(l.system[groupsProperty]))
	isUnlisted := func(curve string) bool { return !slices.Contains(groups, curve) }
	if len(groups) > 0 && slices.ContainsFunc(curves, isUnlisted) {
		problems = append(problems, l.refuse(groupsProperty, "YAKt always offers %s; add them, or remove the option", strings.Join(curves, ", ")))
	}
	return problems
}

var (
	// protocolOrSuite matches the name of a protocol, a suite, or the part of a suite for its key exchange or its cipher.
	protocolOrSuite = regexp.MustCompile(`^(SSL|D?TLS|AES|CHACHA20|CAMELLIA|ARIA|(EC)?DHE?(_|$)|RSA_EXPORT)`)
	// neverUsed matches the algorithms that YAKt's TLS lacks or always refuses, and the curves that are not in curves.
	neverUsed = regexp.MustCompile(`^(RC[24]|3?DES|MD[245]|ANON|[KCM]_NULL|NULL|KRB5|IDEA|SEED|DIFFIEHELLMAN|DSA|\w+WITHDSA$|` +
		`SECT|SECP(1|22|256K)|X9\.62|BRAINPOOL|FFDHE|[XE]D?448)`)
	// smallKeys matches a limit on the size of keys. Its groups are the algorithm and the least size that is allowed.
	smallKeys = regexp.MustCompile(`^(RSA|EC) KEYSIZE ?< ?(\d+)$`)
	// harmlessSHA1 matches the limits on SHA-1 that YAKt has too, or that are not for TLS.
	harmlessSHA1 = regexp.MustCompile(`SHA1.* (JDKCA & USAGE TLSSERVER|USAGE HANDSHAKESIGNATURE|USAGE SIGNEDJAR( & .*)?)$`)
)

// minKeyBits has the sizes below which Go refuses a key.
var minKeyBits = map[string]int{"RSA": 1024, "EC": 224}

// mayUse reports whether a handshake with an offer may use what an entry of a policy disables. It says so for each entry
// that it does not know.
func mayUse(offer ssl.Offer, entry string) bool {
	words := strings.Fields(strings.ToUpper(entry))
	if len(words) == 0 {
		return false
	}
	entry = strings.Join(words, " ")
	name := strings.ReplaceAll(words[0], "-", "_")

	if groups := smallKeys.FindStringSubmatch(entry); groups != nil {
		bits, err := strconv.Atoi(groups[2])
		return err != nil || bits > minKeyBits[groups[1]]
	}
	switch {
	case entry == "INCLUDE JDK.DISABLED.NAMEDCURVES": // That list is a policy of its own.
		return false
	case neverUsed.MatchString(name), harmlessSHA1.MatchString(entry):
		return false
	case protocolOrSuite.MatchString(name):
		return slices.ContainsFunc(slices.Concat(offer.Protocols, offer.Suites), func(offered string) bool {
			hasPart, _ := path.Match("*_"+name+"_*", "_"+strings.ToUpper(offered)+"_") // A name may have wildcards.
			return hasPart
		})
	}
	return true
}
