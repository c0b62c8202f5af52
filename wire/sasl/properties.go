package sasl

// This file knows Kafka's configuration keys for SASL. Check sorts them into those with an effect, those that YAKt
// ignores, and those that it refuses. NewBearer applies the ones with which a server checks tokens for OAUTHBEARER.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/wire/internal/smallfile"
)

// These are the keys of OAUTHBEARER that have an effect on a server.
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
	// allowedURLs is a property of the JVM in Kafka, and an ordinary key here.
	allowedURLs = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
)

// These are the values of the keys above if they are not set.
const (
	defaultKeysRefresh      = time.Hour
	defaultKeysRetryBackoff = 10 * time.Second
	defaultClockSkew        = 30 * time.Second
	defaultSubjectClaim     = "sub"
)

const (
	// minKeysRetryBackoff holds whatever is configured. Anyone can send tokens with an unknown key id, and each would
	// otherwise cause a request to the issuer.
	minKeysRetryBackoff = time.Second
	// keysFileInterval replaces both configured intervals if the public keys are in a file, which is cheap to read.
	keysFileInterval = time.Second
)

// bearerKeys lists the keys that NewBearer applies.
var bearerKeys = []string{
	keysURL, keysRefresh, keysRetryBackoff, expectedIssuer, expectedAudience, allowAnyIssuer, allowAnyAudience,
	clockSkew, subjectClaim, allowedURLs,
}

// callerKeys lists further keys with an effect. The callers of this package apply them.
var callerKeys = []string{
	"sasl.enabled.mechanisms",
	"sasl.mechanism.controller.protocol",
	"sasl.mechanism",
	"sasl.jaas.config",
	"connections.max.reauth.ms",
}

// ignoredKeys lists the keys that only brokers or clients use, and those that tune Java.
var ignoredKeys = []string{
	"sasl.mechanism.inter.broker.protocol",
	"sasl.login.connect.timeout.ms",
	"sasl.login.read.timeout.ms",
	"sasl.login.refresh.buffer.seconds",
	"sasl.login.refresh.min.period.seconds",
	"sasl.login.refresh.window.factor",
	"sasl.login.refresh.window.jitter",
	"sasl.login.retry.backoff.max.ms",
	"sasl.login.retry.backoff.ms",
	"sasl.oauthbearer.assertion.algorithm",
	"sasl.oauthbearer.assertion.claim.aud",
	"sasl.oauthbearer.assertion.claim.exp.seconds",
	"sasl.oauthbearer.assertion.claim.iss",
	"sasl.oauthbearer.assertion.claim.jti.include",
	"sasl.oauthbearer.assertion.claim.nbf.seconds",
	"sasl.oauthbearer.assertion.claim.sub",
	"sasl.oauthbearer.assertion.file",
	"sasl.oauthbearer.assertion.private.key.file",
	"sasl.oauthbearer.assertion.private.key.passphrase",
	"sasl.oauthbearer.assertion.template.file",
	"sasl.oauthbearer.client.credentials.client.id",
	"sasl.oauthbearer.client.credentials.client.secret",
	"sasl.oauthbearer.header.urlencode",
	"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
	"sasl.oauthbearer.scope",
	"sasl.oauthbearer.scope.claim.name", // No ACL uses the scope of a token.
	"sasl.oauthbearer.token.endpoint.url",
	"sasl.server.max.receive.size", // The size of a login has a fixed limit.
	"org.apache.kafka.sasl.oauthbearer.allowed.files",
}

// bearerClasses is the Java package of Kafka's classes for OAUTHBEARER.
const bearerClasses = "org.apache.kafka.common.security.oauthbearer."

// classKeys lists the keys that name Java classes, each with the classes of Kafka whose work YAKt does itself. Any
// other class is refused, because YAKt cannot apply its rules.
var classKeys = map[string][]string{
	"sasl.server.callback.handler.class": {
		bearerClasses + "OAuthBearerValidatorCallbackHandler",
		bearerClasses + "secured.OAuthBearerValidatorCallbackHandler",
	},
	"sasl.login.callback.handler.class": {
		bearerClasses + "OAuthBearerLoginCallbackHandler",
		bearerClasses + "secured.OAuthBearerLoginCallbackHandler",
	},
	"sasl.client.callback.handler.class": nil,
	"sasl.login.class":                   nil,
	"sasl.oauthbearer.jwt.validator.class": {
		bearerClasses + "DefaultJwtValidator",
		bearerClasses + "BrokerJwtValidator",
	},
	"sasl.oauthbearer.jwt.retriever.class": {
		bearerClasses + "DefaultJwtRetriever",
		bearerClasses + "ClientCredentialsJwtRetriever",
		bearerClasses + "FileJwtRetriever",
		bearerClasses + "JwtBearerJwtRetriever",
	},
}

// Check returns an error if Kafka does not know a key for SASL, or YAKt cannot support its value.
// ignored reports that the key has no effect. The keys are those of Kafka 4.4, without the prefixes
// of listeners and mechanisms.
func Check(key, value string) (ignored bool, err error) {
	if slices.Contains(bearerKeys, key) || slices.Contains(callerKeys, key) {
		return false, nil
	}

	// The keys of Kerberos have no effect without its mechanism, and New refuses that.
	if slices.Contains(ignoredKeys, key) || strings.HasPrefix(key, "sasl.kerberos.") {
		return true, nil
	}

	builtInClasses, namesClass := classKeys[key]
	if !namesClass {
		return false, errors.New("no such key in Kafka; correct the property's name or remove it")
	}
	if value != "" && !slices.Contains(builtInClasses, value) {
		return false, errors.New("cannot load Java classes; remove this property to use the built-in behavior")
	}
	return true, nil
}

// SplitMechanism splits a key for one mechanism. For example, plain.sasl.jaas.config is
// sasl.jaas.config for PLAIN. Other keys belong to all mechanisms, and the first result is empty.
func SplitMechanism(key string) (mechanism, rest string) {
	for _, mechanism := range []string{Plain, ScramSHA256, ScramSHA512, OAuthBearer, "GSSAPI"} {
		prefix := strings.ToLower(mechanism) + "."
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			return mechanism, rest
		}
	}
	return "", key
}

// NewBearer returns a checker of tokens from the sasl.oauthbearer.* properties. jaas is the value of sasl.jaas.config,
// and may be empty. Its options ssl.* secure the connection to the issuer.
func NewBearer(properties map[string]string, jaas string) (*Bearer, error) {
	b := &Bearer{
		issuer:       properties[expectedIssuer],
		audience:     splitList(properties[expectedAudience]),
		subjectClaim: cmp.Or(strings.TrimSpace(properties[subjectClaim]), defaultSubjectClaim),
	}
	if err := b.checkExpectations(properties); err != nil {
		return nil, err
	}

	skew, skewErr := parseDuration(properties, clockSkew, time.Second, defaultClockSkew)
	refresh, refreshErr := parseDuration(properties, keysRefresh, time.Millisecond, defaultKeysRefresh)
	backoff, backoffErr := parseDuration(properties, keysRetryBackoff, time.Millisecond, defaultKeysRetryBackoff)
	if err := errors.Join(skewErr, refreshErr, backoffErr); err != nil {
		return nil, err
	}
	b.clockSkew = skew
	b.keys = &keySet{refreshInterval: refresh, retryBackoff: max(backoff, minKeysRetryBackoff)}

	return b, b.keys.open(properties, jaas)
}

// checkExpectations requires an issuer and an audience, as Kafka does since 4.4, unless the properties allow any.
// Otherwise a token for any other service of the issuer would log in.
func (b *Bearer) checkExpectations(properties map[string]string) error {
	if b.issuer == "" && !strings.EqualFold(properties[allowAnyIssuer], "true") {
		return missingExpectation(expectedIssuer, allowAnyIssuer)
	}
	if len(b.audience) == 0 && !strings.EqualFold(properties[allowAnyAudience], "true") {
		return missingExpectation(expectedAudience, allowAnyAudience)
	}
	return nil
}

// missingExpectation returns the error for a missing key, and names the key that makes it optional.
func missingExpectation(key, allowAnyKey string) error {
	return fmt.Errorf("%s is missing; set it, or accept any value with %s=true", key, allowAnyKey)
}

// open chooses where the public keys come from: a file, or the issuer.
func (s *keySet) open(properties map[string]string, jaas string) error {
	if properties[keysURL] == "" {
		return fmt.Errorf("%s is missing; set it, because YAKt never accepts tokens without a signature", keysURL)
	}
	source, err := allowedURL(properties, keysURL)
	if err != nil {
		return err
	}

	if source.Scheme == "file" {
		return s.openFile(source.Path)
	}
	return s.openURL(source.String(), jaas)
}

// openFile takes the public keys from a file. It loads them at once, to report errors at the start.
func (s *keySet) openFile(path string) error {
	s.read = func(context.Context) ([]byte, error) { return smallfile.ReadText(path) }
	s.refreshInterval = keysFileInterval
	s.retryBackoff = keysFileInterval

	if _, err := s.findOrLoad(context.Background(), ""); err != nil {
		return fmt.Errorf("%s: %w", keysURL, err)
	}
	return nil
}

// openURL takes the public keys from the issuer. It does not load them yet, because an issuer that cannot be reached
// must not prevent the start.
func (s *keySet) openURL(url, jaas string) (err error) {
	var module loginModule
	if jaas != "" {
		module, err = parseModule(OAuthBearer, jaas)
		if err != nil {
			return err
		}
	}

	secure, err := issuerTLS(module.options)
	s.url = url
	s.read = urlReader(url, issuerClient(secure))
	return err
}

// splitList splits a value at its commas. It trims the items, and leaves out empty ones.
func splitList(value string) (items []string) {
	for item := range strings.SplitSeq(value, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

// parseDuration reads the value of a key as a number of units. Without a value it returns the default.
func parseDuration(properties map[string]string, key string, unit, byDefault time.Duration) (time.Duration, error) {
	value := properties[key]
	if value == "" {
		return byDefault, nil
	}

	units, err := strconv.ParseInt(value, 10, 64)
	overflows := units > math.MaxInt64/int64(unit)
	if err != nil || units < 0 || overflows {
		return 0, fmt.Errorf("%s: %q is not valid; use a whole number from 0", key, value)
	}
	return time.Duration(units) * unit, nil
}
