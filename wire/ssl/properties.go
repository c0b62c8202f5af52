package ssl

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
	keyStore, trustStore storeConfig
	clientAuth           tls.ClientAuthType
	minVersion           uint16
	maxVersion           uint16
	maxClientVersion     uint16 // for connections that this side opens
	suites               []uint16
	anyHost              bool // a server's certificate may have any name
	rules                mappingRules
	allowDNChanges       bool             // a reloaded certificate may have another subject
	allowSANChanges      bool             // it may lack names of the one before
	usage                x509.ExtKeyUsage // decides between several keys
	warnings             []string
}

// setters maps the keys with an effect to their setters.
var setters = map[string]func(s *settings, value string) error{
	"ssl.keystore.type":              func(s *settings, v string) error { return s.keyStore.setKind(v) },
	"ssl.keystore.location":          textSetter(func(s *settings) *string { return &s.keyStore.location }),
	"ssl.keystore.password":          textSetter(func(s *settings) *string { return &s.keyStore.password }),
	"ssl.keystore.key":               textSetter(func(s *settings) *string { return &s.keyStore.key }),
	"ssl.keystore.certificate.chain": textSetter(func(s *settings) *string { return &s.keyStore.certificates }),
	"ssl.key.password":               textSetter(func(s *settings) *string { return &s.keyStore.keyPassword }),
	"ssl.truststore.type":            func(s *settings, v string) error { return s.trustStore.setKind(v) },
	"ssl.truststore.location":        textSetter(func(s *settings) *string { return &s.trustStore.location }),
	"ssl.truststore.password":        textSetter(func(s *settings) *string { return &s.trustStore.password }),
	"ssl.truststore.certificates":    textSetter(func(s *settings) *string { return &s.trustStore.certificates }),
	"ssl.client.auth":                (*settings).setClientAuth,
	"ssl.protocol":                   (*settings).setProtocol,
	"ssl.enabled.protocols":          (*settings).setProtocols,
	"ssl.cipher.suites":              (*settings).setSuites,
	"ssl.principal.mapping.rules":    (*settings).setRules,
	"ssl.allow.dn.changes":           booleanSetter(func(s *settings) *bool { return &s.allowDNChanges }),
	"ssl.allow.san.changes":          booleanSetter(func(s *settings) *bool { return &s.allowSANChanges }),

	"ssl.endpoint.identification.algorithm": (*settings).setIdentification,

	"ssl.provider":             builtInSetter("SunJSSE"),
	"ssl.engine.factory.class": builtInSetter("org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"),
}

// javaOnlyKeys lists the keys that tune the JVM and have no effect here.
var javaOnlyKeys = []string{
	"ssl.keymanager.algorithm", "ssl.trustmanager.algorithm", "ssl.secure.random.implementation",
}

// meaningfulWhenEmpty lists the keys whose empty value differs from a missing key. As in Kafka, an
// empty ssl.client.auth is an error. It would turn client certificates off.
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
	return false, errors.New("no such key in Kafka; correct it or remove it")
}

func parseSettings(properties map[string]string) (settings, error) {
	s := settings{
		keyStore:         storeConfig{name: "ssl.keystore"},
		trustStore:       storeConfig{name: "ssl.truststore"},
		minVersion:       tls.VersionTLS12,
		maxVersion:       tls.VersionTLS13,
		maxClientVersion: math.MaxUint16,
		rules:            mappingRules{{}},
	}
	var problems []error
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		value := properties[key]
		if !strings.HasSuffix(key, ".password") { // see readings
			value = strings.TrimSpace(value)
		}
		ignored, err := Check(key)
		if err == nil && !ignored && (value != "" || slices.Contains(meaningfulWhenEmpty, key)) {
			err = setters[key](&s, value)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		}
	}
	if len(problems) == 0 {
		problems = append(problems, s.keyStore.check(), s.trustStore.check(), s.settleVersions())
	}
	return s, errors.Join(problems...)
}

func textSetter(field func(*settings) *string) func(*settings, string) error {
	return func(s *settings, value string) error {
		*field(s) = value
		return nil
	}
}

// builtInSetter returns the setter of a key that names a Java class. Only Java's own choice is accepted.
func builtInSetter(name string) func(*settings, string) error {
	return func(_ *settings, value string) error {
		if value != name {
			return errors.New("cannot load Java classes; remove the key to use Go's TLS")
		}
		return nil
	}
}

func booleanSetter(field func(*settings) *bool) func(*settings, string) error {
	return func(s *settings, value string) error {
		*field(s) = strings.EqualFold(value, "true")
		if !*field(s) && !strings.EqualFold(value, "false") {
			return fmt.Errorf("%q is not a boolean; use true or false", value)
		}
		return nil
	}
}

func (s *settings) setClientAuth(value string) error {
	types := map[string]tls.ClientAuthType{
		"none":      tls.NoClientCert,
		"requested": tls.VerifyClientCertIfGiven,
		"required":  tls.RequireAndVerifyClientCert,
	}
	auth, ok := types[strings.ToLower(value)]
	if !ok {
		return fmt.Errorf("%q is not supported; use none, requested or required", value)
	}
	s.clientAuth = auth
	return nil
}

// versions has the protocols that Java 17 has not turned off.
var versions = map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}

// setProtocol limits the connections that this side opens. The name of an older protocol gives
// TLS 1.2.
func (s *settings) setProtocol(value string) error {
	switch strings.ToUpper(value) {
	case "TLS", "SSL", "TLSV1.3":
	case "TLSV1.2", "TLSV1.1", "TLSV1", "SSLV3":
		s.maxClientVersion = tls.VersionTLS12
	default:
		return fmt.Errorf("%q is not supported; use TLSv1.2 or TLSv1.3", value)
	}
	return nil
}

func (s *settings) setProtocols(value string) error {
	known := s.resolveNames("ssl.enabled.protocols", value, func(name string) uint16 { return versions[name] })
	if len(known) == 0 {
		return fmt.Errorf("%q is not supported; use TLSv1.2 and TLSv1.3", value)
	}
	s.narrowVersions(slices.Min(known), slices.Max(known))
	return nil
}

// resolveNames returns the numbers of the names in a list. Names without one get a warning.
func (s *settings) resolveNames(key, list string, number func(name string) uint16) (numbers []uint16) {
	var unknown []string
	for _, name := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		if n := number(name); n == 0 {
			unknown = append(unknown, name)
		} else if !slices.Contains(numbers, n) {
			numbers = append(numbers, n)
		}
	}
	if len(unknown) > 0 {
		s.warnings = append(s.warnings, fmt.Sprintf("%s: not supported and left out: %s", key, strings.Join(unknown, ", ")))
	}
	return numbers
}

// narrowVersions limits the versions of TLS further.
func (s *settings) narrowVersions(lowest, highest uint16) {
	s.minVersion, s.maxVersion = max(s.minVersion, lowest), min(s.maxVersion, highest)
}

func (s *settings) settleVersions() error {
	if s.minVersion > s.maxVersion {
		return errors.New("ssl.cipher.suites has no suite for ssl.enabled.protocols; correct one of them")
	}
	s.maxClientVersion = max(s.maxClientVersion, s.minVersion)
	return nil
}

// setSuites accepts the names of Java, which are those of the standards. Go always offers its three
// suites of TLS 1.3, so a list can only turn off all of them.
func (s *settings) setSuites(value string) error {
	known := s.resolveNames("ssl.cipher.suites", value, suiteID)
	if len(known) == 0 {
		return fmt.Errorf("%q is unknown or insecure; remove the key, or add a suite with ECDHE and AES", value)
	}
	s.suites = slices.DeleteFunc(slices.Clone(known), func(id uint16) bool {
		return !strings.Contains(tls.CipherSuiteName(id), "_WITH_") // those of TLS 1.3
	})
	modern := len(known) - len(s.suites)
	if modern > 0 && modern < 3 {
		s.warnings = append(s.warnings, "ssl.cipher.suites: single suites of TLS 1.3 cannot be turned off; "+
			"TLS_AES_128_GCM_SHA256, TLS_AES_256_GCM_SHA384 and TLS_CHACHA20_POLY1305_SHA256 are all in use")
	}
	if modern == 0 {
		s.narrowVersions(tls.VersionTLS12, tls.VersionTLS12)
	}
	if len(s.suites) == 0 {
		s.narrowVersions(tls.VersionTLS13, tls.VersionTLS13)
	}
	return nil
}

// suiteID returns the number of a suite, or 0 if Go lacks it or Java 17 has turned it off.
func suiteID(name string) uint16 {
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if suite.Name == name && !strings.Contains(name, "_RC4_") && !strings.Contains(name, "_3DES_") {
			return suite.ID
		}
	}
	return 0
}

func (s *settings) setRules(value string) (err error) {
	s.rules, err = parseRules(value)
	return err
}

func (s *settings) setIdentification(value string) error {
	if value != "" && !strings.EqualFold(value, "https") {
		s.warnings = append(s.warnings, fmt.Sprintf("ssl.endpoint.identification.algorithm: %q counts as https; "+
			"leave the value empty to accept any host name", value))
	}
	s.anyHost = value == ""
	return nil
}
