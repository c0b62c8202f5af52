package ssl

// This file parses Kafka's ssl.* properties. A key that Kafka does not know is an error, so that a misspelled one
// cannot silently leave a check turned off. A protocol or a cipher suite that Go lacks only causes a warning, as
// long as its list has another one.

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// settings are the parsed properties.
type settings struct {
	keyStore   storeConfig
	trustStore storeConfig
	// usage says whether this side is a server or a client. It decides between several keys of the key store.
	usage x509.ExtKeyUsage

	// minVersion and maxVersion limit the versions of TLS. Both the list of protocols and that of suites narrow them.
	minVersion uint16
	maxVersion uint16
	// maxClientVersion is a further limit for the connections that this side opens. It comes from ssl.protocol.
	maxClientVersion uint16
	// suites has the cipher suites for TLS 1.2. If it is nil, Go chooses them.
	suites []uint16

	// clientAuth says whether a server asks its clients for certificates, and whether they must have one.
	clientAuth tls.ClientAuthType
	// anyHost lets a client accept a server's certificate that does not name the server's host.
	anyHost bool
	// rules turn the subject of a certificate into a principal.
	rules mappingRules

	// allowDNChanges lets a reloaded certificate have another subject, or distinguished name, than the one before.
	allowDNChanges bool
	// allowSANChanges lets a reloaded certificate lack subject alternative names of the one before.
	allowSANChanges bool

	// warnings describes the values that have no effect, or another one than their author may expect.
	warnings []string
}

// A setter checks the value of one key, and stores it in the settings.
type setter func(s *settings, value string) error

// setters maps the keys with an effect to their setters.
var setters = map[string]setter{
	"ssl.keystore.type":              func(s *settings, value string) error { return s.keyStore.setKind(value) },
	"ssl.keystore.location":          textSetter(func(s *settings) *string { return &s.keyStore.location }),
	"ssl.keystore.password":          textSetter(func(s *settings) *string { return &s.keyStore.password }),
	"ssl.keystore.key":               textSetter(func(s *settings) *string { return &s.keyStore.key }),
	"ssl.keystore.certificate.chain": textSetter(func(s *settings) *string { return &s.keyStore.certificates }),
	"ssl.key.password":               textSetter(func(s *settings) *string { return &s.keyStore.keyPassword }),

	"ssl.truststore.type":         func(s *settings, value string) error { return s.trustStore.setKind(value) },
	"ssl.truststore.location":     textSetter(func(s *settings) *string { return &s.trustStore.location }),
	"ssl.truststore.password":     textSetter(func(s *settings) *string { return &s.trustStore.password }),
	"ssl.truststore.certificates": textSetter(func(s *settings) *string { return &s.trustStore.certificates }),

	"ssl.protocol":          (*settings).setProtocol,
	"ssl.enabled.protocols": (*settings).setEnabledProtocols,
	"ssl.cipher.suites":     (*settings).setSuites,

	"ssl.client.auth":                       (*settings).setClientAuth,
	"ssl.endpoint.identification.algorithm": (*settings).setIdentification,
	"ssl.principal.mapping.rules":           (*settings).setRules,

	"ssl.allow.dn.changes":  booleanSetter(func(s *settings) *bool { return &s.allowDNChanges }),
	"ssl.allow.san.changes": booleanSetter(func(s *settings) *bool { return &s.allowSANChanges }),

	"ssl.provider":             builtInSetter("SunJSSE"),
	"ssl.engine.factory.class": builtInSetter("org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"),
}

// javaOnlyKeys lists the keys that tune the JVM and have no effect here.
var javaOnlyKeys = []string{
	"ssl.keymanager.algorithm", "ssl.trustmanager.algorithm", "ssl.secure.random.implementation",
}

// meaningfulWhenEmpty lists the keys whose empty value differs from a missing key. As in Kafka, an
// empty ssl.client.auth is an error. As a missing key it would turn client certificates off.
var meaningfulWhenEmpty = []string{
	"ssl.endpoint.identification.algorithm", "ssl.principal.mapping.rules", "ssl.client.auth",
}

// Check returns an error if Kafka does not know a key. ignored reports that the key has no effect.
func Check(key string) (ignored bool, err error) {
	switch {
	case setters[key] != nil:
		return false, nil
	case slices.Contains(javaOnlyKeys, key):
		return true, nil
	}
	return false, errors.New("no such key in Kafka; correct the property's name or remove it")
}

// parseSettings parses the properties. Its error names each key that is wrong. Only if none is does it check that the
// keys fit together.
func parseSettings(properties map[string]string) (settings, error) {
	s := settings{
		keyStore:         storeConfig{name: "ssl.keystore"},
		trustStore:       storeConfig{name: "ssl.truststore"},
		minVersion:       tls.VersionTLS12,
		maxVersion:       tls.VersionTLS13,
		maxClientVersion: math.MaxUint16,              // no limit
		rules:            mappingRules{mappingRule{}}, // the one rule DEFAULT
	}

	var problems []error
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		if err := s.set(key, properties[key]); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		}
	}
	if len(problems) > 0 {
		return s, errors.Join(problems...)
	}

	keyStoreErr := s.keyStore.check()
	trustStoreErr := s.trustStore.check()
	versionsErr := s.settleVersions()
	return s, errors.Join(keyStoreErr, trustStoreErr, versionsErr)
}

// set applies one property.
func (s *settings) set(key, value string) error {
	ignored, err := Check(key)
	if err != nil || ignored {
		return err
	}

	// A password keeps its white space, because it is tried both with and without it.
	if !strings.HasSuffix(key, ".password") {
		value = strings.TrimSpace(value)
	}
	if value == "" && !slices.Contains(meaningfulWhenEmpty, key) {
		return nil
	}
	return setters[key](s, value)
}

// textSetter returns a setter that stores any value in a field.
func textSetter(field func(*settings) *string) setter {
	return func(s *settings, value string) error {
		*field(s) = value
		return nil
	}
}

// booleanSetter returns a setter that stores true or false in a field.
func booleanSetter(field func(*settings) *bool) setter {
	return func(s *settings, value string) error {
		isTrue := strings.EqualFold(value, "true")
		*field(s) = isTrue
		if !isTrue && !strings.EqualFold(value, "false") {
			return fmt.Errorf("%q is not a boolean; use true or false", value)
		}
		return nil
	}
}

// builtInSetter returns the setter of a key that names an implementation in Java. It accepts only the default one.
func builtInSetter(builtIn string) setter {
	return func(_ *settings, value string) error {
		if value != builtIn {
			return errors.New("cannot load Java classes; remove this property to use the built-in TLS")
		}
		return nil
	}
}

// setClientAuth applies ssl.client.auth.
func (s *settings) setClientAuth(value string) error {
	switch strings.ToLower(value) {
	case "none":
		s.clientAuth = tls.NoClientCert
	case "requested":
		s.clientAuth = tls.VerifyClientCertIfGiven
	case "required":
		s.clientAuth = tls.RequireAndVerifyClientCert
	default:
		return fmt.Errorf("%q is not supported; use none, requested or required", value)
	}
	return nil
}

// setIdentification applies ssl.endpoint.identification.algorithm. Only an empty value turns the check of a server's
// host name off. Any other, even "none", leaves it on.
func (s *settings) setIdentification(value string) error {
	if value != "" && !strings.EqualFold(value, "https") {
		s.warnings = append(s.warnings, fmt.Sprintf("ssl.endpoint.identification.algorithm: %q counts as https, "+
			"so host names are verified; leave the value empty to accept any host name", value))
	}
	s.anyHost = value == ""
	return nil
}

// setRules applies ssl.principal.mapping.rules.
func (s *settings) setRules(value string) (err error) {
	s.rules, err = parseRules(value)
	return err
}

// setProtocol applies ssl.protocol, which limits the connections that this side opens. The name of an older protocol
// gives TLS 1.2.
func (s *settings) setProtocol(value string) error {
	switch strings.ToUpper(value) {
	case "TLS", "SSL", "TLSV1.3":
		// These allow each version.
	case "TLSV1.2", "TLSV1.1", "TLSV1", "SSLV3":
		s.maxClientVersion = tls.VersionTLS12
	default:
		return fmt.Errorf("%q is not supported; use TLSv1.2 or TLSv1.3", value)
	}
	return nil
}

// protocolVersions has the protocols that Java 17 has not turned off.
var protocolVersions = map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}

// setEnabledProtocols applies ssl.enabled.protocols.
func (s *settings) setEnabledProtocols(value string) error {
	versionOf := func(name string) uint16 { return protocolVersions[name] }
	versions := s.resolveNames("ssl.enabled.protocols", value, versionOf)
	if len(versions) == 0 {
		return fmt.Errorf("%q is not supported; use TLSv1.2 and TLSv1.3", value)
	}
	s.narrowVersions(slices.Min(versions), slices.Max(versions))
	return nil
}

// resolveNames returns the ids of the names in a key's list, without duplicates. idOf returns 0 for a name that is not
// supported. Those are left out, and added to the warnings.
func (s *settings) resolveNames(key, list string, idOf func(name string) uint16) (ids []uint16) {
	names := strings.Fields(strings.ReplaceAll(list, ",", " "))

	var unsupported []string
	for _, name := range names {
		id := idOf(name)
		if id == 0 {
			unsupported = append(unsupported, name)
		} else if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}

	if len(unsupported) > 0 {
		warning := fmt.Sprintf("%s: not supported and left out: %s", key, strings.Join(unsupported, ", "))
		s.warnings = append(s.warnings, warning)
	}
	return ids
}

// narrowVersions limits the versions of TLS further.
func (s *settings) narrowVersions(lowest, highest uint16) {
	s.minVersion = max(s.minVersion, lowest)
	s.maxVersion = min(s.maxVersion, highest)
}

// settleVersions runs after all keys are set. It returns an error if they leave no version of TLS. If ssl.protocol
// would leave a client none, it raises that limit.
func (s *settings) settleVersions() error {
	if s.minVersion > s.maxVersion {
		return errors.New("ssl.cipher.suites has no suite for ssl.enabled.protocols; correct one of them")
	}
	s.maxClientVersion = max(s.maxClientVersion, s.minVersion)
	return nil
}

// tls13SuiteCount is the number of Go's cipher suites for TLS 1.3. Go always offers all of them.
const tls13SuiteCount = 3

// setSuites applies ssl.cipher.suites. It accepts the names of Java, which are those of the standards. A version of TLS
// for which the list has no suite is turned off. That is the only way to turn off suites of TLS 1.3.
func (s *settings) setSuites(value string) error {
	suites := s.resolveNames("ssl.cipher.suites", value, suiteID)
	if len(suites) == 0 {
		return fmt.Errorf("%q is unknown or insecure; remove this property, or add a suite with ECDHE and AES", value)
	}
	s.suites = slices.DeleteFunc(slices.Clone(suites), isTLS13Suite)
	listedForTLS12 := len(s.suites)
	listedForTLS13 := len(suites) - listedForTLS12

	if listedForTLS13 > 0 && listedForTLS13 < tls13SuiteCount {
		s.warnings = append(s.warnings, "ssl.cipher.suites: individual TLS 1.3 suites cannot be turned off; "+
			"TLS_AES_128_GCM_SHA256, TLS_AES_256_GCM_SHA384 and TLS_CHACHA20_POLY1305_SHA256 are all in use")
	}
	if listedForTLS13 == 0 {
		s.narrowVersions(tls.VersionTLS12, tls.VersionTLS12)
	}
	if listedForTLS12 == 0 {
		s.narrowVersions(tls.VersionTLS13, tls.VersionTLS13)
	}
	return nil
}

// isTLS13Suite reports whether a suite is for TLS 1.3. The names of all older ones have a key exchange before _WITH_.
func isTLS13Suite(id uint16) bool { return !strings.Contains(tls.CipherSuiteName(id), "_WITH_") }

// suiteID returns the id of a cipher suite, or 0 if Go lacks it or Java 17 has turned it off.
func suiteID(name string) uint16 {
	turnedOffInJava := strings.Contains(name, "_RC4_") || strings.Contains(name, "_3DES_")
	if turnedOffInJava {
		return 0
	}

	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if suite.Name == name {
			return suite.ID
		}
	}
	return 0
}
