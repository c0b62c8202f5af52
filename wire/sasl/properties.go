package sasl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/wire/internal/smallfile"
	"yakt/wire/ssl"
)

// The keys of OAUTHBEARER with an effect.
const (
	keysURL          = "sasl.oauthbearer.jwks.endpoint.url"
	keysRefresh      = "sasl.oauthbearer.jwks.endpoint.refresh.ms"
	keysRetryBackoff = "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"
	expectedIssuer   = "sasl.oauthbearer.expected.issuer"
	expectedAudience = "sasl.oauthbearer.expected.audience"
	allowAnyIssuer   = "sasl.oauthbearer.allow.unverified.issuer"
	allowAnyAudience = "sasl.oauthbearer.allow.unverified.audience"
	clockSkew        = "sasl.oauthbearer.clock.skew.seconds"
	subjectClaim     = "sasl.oauthbearer.sub.claim.name"
	// Kafka takes this one as a property of the JVM.
	allowedURLs = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
)

var bearerKeys = []string{
	keysURL, keysRefresh, keysRetryBackoff, expectedIssuer, expectedAudience, allowAnyIssuer, allowAnyAudience, clockSkew, subjectClaim,
	allowedURLs,
}

// callerKeys lists further keys with an effect. The callers of this package apply them.
var callerKeys = []string{
	"sasl.enabled.mechanisms", "sasl.mechanism.controller.protocol", "sasl.mechanism", "sasl.jaas.config",
	"connections.max.reauth.ms",
}

// ignoredKeys lists the keys that only brokers or clients use, and those that tune Java. No ACL
// uses the scope of a token. The size of a login has a fixed limit.
var ignoredKeys = []string{
	"sasl.mechanism.inter.broker.protocol", "sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms",
	"sasl.login.refresh.buffer.seconds", "sasl.login.refresh.min.period.seconds", "sasl.login.refresh.window.factor",
	"sasl.login.refresh.window.jitter", "sasl.login.retry.backoff.max.ms", "sasl.login.retry.backoff.ms",
	"sasl.oauthbearer.assertion.algorithm", "sasl.oauthbearer.assertion.claim.aud",
	"sasl.oauthbearer.assertion.claim.exp.seconds", "sasl.oauthbearer.assertion.claim.iss",
	"sasl.oauthbearer.assertion.claim.jti.include", "sasl.oauthbearer.assertion.claim.nbf.seconds",
	"sasl.oauthbearer.assertion.claim.sub", "sasl.oauthbearer.assertion.file",
	"sasl.oauthbearer.assertion.private.key.file", "sasl.oauthbearer.assertion.private.key.passphrase",
	"sasl.oauthbearer.assertion.template.file", "sasl.oauthbearer.client.credentials.client.id",
	"sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.header.urlencode",
	"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", "sasl.oauthbearer.scope", "sasl.oauthbearer.scope.claim.name",
	"sasl.oauthbearer.token.endpoint.url", "sasl.server.max.receive.size",
	"org.apache.kafka.sasl.oauthbearer.allowed.files",
}

const bearerClasses = "org.apache.kafka.common.security.oauthbearer."

// classKeys lists the keys that name Java classes, with the classes of Kafka that YAKt replaces.
var classKeys = map[string][]string{
	"sasl.server.callback.handler.class": {
		bearerClasses + "OAuthBearerValidatorCallbackHandler",
		bearerClasses + "secured.OAuthBearerValidatorCallbackHandler",
	},
	"sasl.login.callback.handler.class": {
		bearerClasses + "OAuthBearerLoginCallbackHandler", bearerClasses + "secured.OAuthBearerLoginCallbackHandler",
	},
	"sasl.client.callback.handler.class": nil,
	"sasl.login.class":                   nil,
	"sasl.oauthbearer.jwt.validator.class": {
		bearerClasses + "DefaultJwtValidator", bearerClasses + "BrokerJwtValidator",
	},
	"sasl.oauthbearer.jwt.retriever.class": {
		bearerClasses + "DefaultJwtRetriever", bearerClasses + "ClientCredentialsJwtRetriever",
		bearerClasses + "FileJwtRetriever", bearerClasses + "JwtBearerJwtRetriever",
	},
}

// Check returns an error if Kafka does not know a key for SASL, or YAKt cannot support its value.
// ignored reports that the key has no effect. The keys are those of Kafka 4.4, without the prefixes
// of listeners and mechanisms.
func Check(key, value string) (ignored bool, err error) {
	classes, isClass := classKeys[key]
	switch {
	case slices.Contains(bearerKeys, key), slices.Contains(callerKeys, key):
		return false, nil
	case slices.Contains(ignoredKeys, key), isClass && (value == "" || slices.Contains(classes, value)),
		strings.HasPrefix(key, "sasl.kerberos."): // New refuses the mechanism itself
		return true, nil
	case isClass:
		return false, errors.New("cannot load Java classes; remove the key to use Kafka's own rules")
	}
	return false, errors.New("no such key in Kafka; correct it or remove it")
}

// SplitMechanism splits a key for one mechanism. For example, plain.sasl.jaas.config is
// sasl.jaas.config for PLAIN. Other keys belong to all mechanisms, and the first result is empty.
func SplitMechanism(key string) (mechanism, rest string) {
	for _, mechanism := range []string{Plain, ScramSHA256, ScramSHA512, OAuthBearer, "GSSAPI"} {
		if rest, ok := strings.CutPrefix(key, strings.ToLower(mechanism)+"."); ok {
			return mechanism, rest
		}
	}
	return "", key
}

// NewBearer returns a checker of tokens from the sasl.oauthbearer.* properties. The options ssl.*
// of the login module secure the connection to the issuer. The module may be empty.
func NewBearer(properties map[string]string, jaas string) (*Bearer, error) {
	b := &Bearer{
		issuer:       properties[expectedIssuer],
		audience:     splitList(properties[expectedAudience]),
		subjectClaim: cmp.Or(strings.TrimSpace(properties[subjectClaim]), "sub"),
	}
	if err := b.checkExpectations(properties); err != nil {
		return nil, err
	}
	var err1, err2, err3 error
	b.clockSkew, err1 = parseDuration(properties, clockSkew, time.Second, 30*time.Second)
	b.keys = new(keySet)
	b.keys.refreshInterval, err2 = parseDuration(properties, keysRefresh, time.Millisecond, time.Hour)
	b.keys.retryBackoff, err3 = parseDuration(properties, keysRetryBackoff, time.Millisecond, 10*time.Second)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	b.keys.retryBackoff = max(b.keys.retryBackoff, time.Second) // anyone can send a token with an unknown key
	return b, b.keys.open(properties, jaas)
}

// checkExpectations requires an issuer and an audience, as Kafka does since 4.4. Otherwise a token
// for any other service of the issuer would log in.
func (b *Bearer) checkExpectations(properties map[string]string) error {
	for _, rule := range []struct {
		expected, open string
		given          bool
	}{{expectedIssuer, allowAnyIssuer, b.issuer != ""}, {expectedAudience, allowAnyAudience, len(b.audience) > 0}} {
		if !rule.given && !strings.EqualFold(properties[rule.open], "true") {
			return fmt.Errorf("%s is missing; set it, or accept any with %s=true", rule.expected, rule.open)
		}
	}
	return nil
}

// open chooses the source of the keys. It loads a file at once, to report errors at the start. An
// issuer that cannot be reached must not prevent the start.
func (s *keySet) open(properties map[string]string, jaas string) error {
	if properties[keysURL] == "" {
		return fmt.Errorf("%s is missing; set it, because YAKt never accepts tokens without a signature", keysURL)
	}
	source, err := allowedURL(properties, keysURL)
	if err != nil {
		return err
	}
	if source.Scheme == "file" {
		s.read = func(context.Context) ([]byte, error) { return smallfile.Read(source.Path) }
		s.refreshInterval, s.retryBackoff = time.Second, time.Second // reading is cheap
		if _, err := s.findOrLoad(context.Background(), ""); err != nil {
			return fmt.Errorf("%s: %w", keysURL, err)
		}
		return nil
	}
	var m loginModule
	if jaas != "" {
		if m, err = parseModule(OAuthBearer, jaas); err != nil {
			return err
		}
	}
	secure, err := issuerTLS(m.options)
	s.url, s.read = source.String(), urlReader(source.String(), issuerClient(secure))
	return err
}

// issuerTLS returns the settings for the issuer from the options of the login module, or nil for
// the CAs of the system.
func issuerTLS(options map[string]string) (*ssl.TLS, error) {
	options = maps.Clone(options)
	maps.DeleteFunc(options, func(name, _ string) bool { return !strings.HasPrefix(name, "ssl.") })
	if len(options) == 0 {
		return nil, nil
	}
	return ssl.New(options, ssl.Client)
}

// splitList splits a value at its commas.
func splitList(value string) (all []string) {
	for item := range strings.SplitSeq(value, ",") {
		if item = strings.TrimSpace(item); item != "" {
			all = append(all, item)
		}
	}
	return all
}

// parseDuration returns a number of units, or the default without a value.
func parseDuration(properties map[string]string, key string, unit, byDefault time.Duration) (time.Duration, error) {
	value := properties[key]
	if value == "" {
		return byDefault, nil
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < 0 || n > math.MaxInt64/int64(unit) {
		return 0, fmt.Errorf("%s: %q is not valid; use a whole number from 0", key, value)
	}
	return time.Duration(n) * unit, nil
}
