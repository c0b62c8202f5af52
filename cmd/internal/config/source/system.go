package source

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// optsVariable holds the options that Kafka's scripts pass to Java.
const optsVariable = "KAFKA_OPTS"

// The system properties that affect Kafka's controller and tools.
const (
	jaasProperty      = "java.security.auth.login.config"
	allowedProviders  = "org.apache.kafka.automatic.config.providers"
	allowedModules    = "org.apache.kafka.allowed.login.modules"
	disallowedModules = "org.apache.kafka.disallowed.login.modules"
	allowedURLs       = "org.apache.kafka.sasl.oauthbearer.allowed.urls" // also a key of YAKt
	javaTrustStore    = "javax.net.ssl.trustStore"
)

// systemProperties returns the options -Dname=value. Kafka's scripts split the variable at white
// space, and remove no quotes.
func systemProperties(opts string) map[string]string {
	all := map[string]string{}
	for option := range strings.FieldsSeq(opts) {
		if property, ok := strings.CutPrefix(option, "-D"); ok {
			name, value, _ := strings.Cut(property, "=")
			all[name] = value
		}
	}
	return all
}

// applySystemProperties adds what KAFKA_OPTS has for the SASL mechanisms in use. That variable may
// be meant for another program in the same shell. So without Input.Variables it only supplies what
// the properties lack, and a restriction of the properties themselves is only a warning.
func (l *List) applySystemProperties(in Input) error {
	var problems []error
	restrict := func(err error) {
		if in.Variables {
			problems = append(problems, err)
		} else if err != nil {
			l.warn("%v", err)
		}
	}
	for _, u := range l.mechanisms(in) {
		if err := l.addLoginModule(u, in.Variables); err != nil {
			problems = append(problems, err)
		} else if v, ok := u.value(l, jaasKey); ok {
			restrict(l.checkModule(v))
		}
	}
	restrict(l.addAllowedURLs(in))
	if l.system[javaTrustStore] != "" && l.usesTLS(in) && !slices.ContainsFunc(l.Values(), func(v Value) bool {
		return strings.Contains(v.Key, "ssl.truststore.")
	}) {
		l.warn("%s: %s has no effect; set ssl.truststore.location instead", optsVariable, javaTrustStore)
	}
	return joinDistinct(problems)
}

// joinDistinct joins errors without repetitions, which several listeners would cause.
func joinDistinct(all []error) error {
	seen := map[string]bool{}
	return errors.Join(slices.DeleteFunc(all, func(err error) bool {
		if err == nil || seen[err.Error()] {
			return true
		}
		seen[err.Error()] = true
		return false
	})...)
}

var kafkaModule = regexp.MustCompile(`org\.apache\.kafka\.common\.security\.\w+\.\w+LoginModule`)

// checkModule returns an error if KAFKA_OPTS forbids the login module of a sasl.jaas.config.
func (l *List) checkModule(v Value) error {
	class := kafkaModule.FindString(v.Text)
	allowed, only := l.system[allowedModules]
	switch {
	case class == "": // YAKt refuses all others anyway
	case only && !slices.Contains(split(allowed), class):
		return fmt.Errorf("%v: %s is not allowed; add it to %s in %s", v.Origin, class, allowedModules, optsVariable)
	case !only && slices.Contains(split(l.system[disallowedModules]), class):
		return fmt.Errorf("%v: %s is not allowed; remove it from %s in %s",
			v.Origin, class, disallowedModules, optsVariable)
	}
	return nil
}

// addAllowedURLs turns the system property into the key of the same name, if OAUTHBEARER needs it
// and the key is not set. It returns an error for a URL with https that the property does not list.
func (l *List) addAllowedURLs(in Input) error {
	list, set := l.system[allowedURLs]
	urlKey := "sasl.oauthbearer.jwks.endpoint.url"
	if in.Client {
		urlKey = "sasl.oauthbearer.token.endpoint.url"
	}
	var unlisted []string
	var problems []error
	needed := false
	for _, u := range l.mechanisms(in) {
		v, ok := u.value(l, urlKey)
		if _, own := u.value(l, allowedURLs); !set || !ok || own || u.mechanism != bearer {
			continue
		}
		if slices.Contains(split(list), v.UTF8) {
			needed = needed || !strings.HasPrefix(v.UTF8, "https:")
		} else if strings.HasPrefix(v.UTF8, "https:") {
			unlisted = append(unlisted, v.UTF8)
			problems = append(problems, fmt.Errorf("%v: %s: the URL is not allowed; add it to %s in %s",
				v.Origin, v.Key, allowedURLs, optsVariable))
		}
	}
	if needed {
		text := strings.Join(append(split(list), unlisted...), ",") // the caller decides on the unlisted ones
		l.values[allowedURLs] = Value{
			Key: allowedURLs, Text: text, UTF8: text, Origin: Origin{Kind: SystemProperty}, Secret: len(unlisted) > 0,
		}
	}
	return joinDistinct(problems)
}
