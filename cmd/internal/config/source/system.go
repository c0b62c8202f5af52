package source

// Kafka takes a few settings from Java's system properties, which its scripts pass on from KAFKA_OPTS. This file reads
// that variable and Java's own, so that an existing setup keeps working: they may name a JAAS file, and limit the login
// modules and the URLs of OAUTHBEARER.

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"yakt/wire/sasl"
)

// optsVariable holds the options that Kafka's scripts pass to Java.
const optsVariable = "KAFKA_OPTS"

// optionsPlaces tells an operator where a system property may come from.
const optionsPlaces = optsVariable + ", or wherever it is set: JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS or _JAVA_OPTIONS"

// These system properties affect Kafka's controller and tools.
const (
	// jaasFileProperty names a file with login modules.
	jaasFileProperty = "java.security.auth.login.config"
	// allowedProvidersProperty lists the only classes of config providers that a command may use.
	allowedProvidersProperty = "org.apache.kafka.automatic.config.providers"
	// allowedModulesProperty lists the only login modules that may be used.
	allowedModulesProperty = "org.apache.kafka.allowed.login.modules"
	// disallowedModulesProperty lists forbidden login modules. It counts only without allowedModulesProperty.
	disallowedModulesProperty = "org.apache.kafka.disallowed.login.modules"
	// allowedURLsProperty lists the URLs that OAUTHBEARER may use. In YAKt it is also a key of the properties.
	allowedURLsProperty = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
)

// systemProperties returns the options of the form -Dname=value, by name. The last one with a name counts.
func systemProperties(options []string) map[string]string {
	all := map[string]string{}
	for _, option := range options {
		if property, ok := strings.CutPrefix(option, "-D"); ok {
			name, value, _ := strings.Cut(property, "=")
			all[name] = value
		}
	}
	return all
}

// applySystemProperties adds what KAFKA_OPTS has for the SASL mechanisms in use, and checks its limits.
//
// Without Input.Variables, that variable may be meant for another program in the same shell. It then only supplies
// what the properties lack, and if it forbids something in them, that is a warning instead of an error.
func (l *List) applySystemProperties(in Input) error {
	strict := in.Variables
	var problems []error
	reportViolation := func(err error) {
		switch {
		case err == nil:
		case strict:
			problems = append(problems, err)
		default:
			l.warn("%v", err)
		}
	}

	for _, use := range l.mechanismsInUse(in) {
		if err := l.addLoginModule(use, strict); err != nil {
			problems = append(problems, err)
			continue
		}
		if module, ok := use.lookUp(l, jaasKey); ok {
			reportViolation(l.checkModule(module))
		}
	}

	reportViolation(l.addAllowedURLs(in))
	problems = append(problems, l.applyJavaTLS(in)...)
	return joinDistinct(problems)
}

// joinDistinct joins errors, and drops those with the text of an earlier one. Several listeners would otherwise repeat
// the same mistake.
func joinDistinct(all []error) error {
	var distinct []error
	seen := map[string]bool{}
	for _, err := range all {
		if err != nil && !seen[err.Error()] {
			seen[err.Error()] = true
			distinct = append(distinct, err)
		}
	}
	return errors.Join(distinct...)
}

// kafkaModuleClass matches the class name of one of Kafka's own login modules.
var kafkaModuleClass = regexp.MustCompile(`org\.apache\.kafka\.common\.security\.\w+\.\w+LoginModule`)

// checkModule returns an error if KAFKA_OPTS forbids the login module in a value of sasl.jaas.config.
func (l *List) checkModule(v Value) error {
	class := kafkaModuleClass.FindString(v.Text)
	if class == "" {
		return nil // YAKt refuses all other modules later anyway.
	}

	allowed, hasAllowlist := l.system[allowedModulesProperty]
	disallowed := l.system[disallowedModulesProperty]
	switch {
	case hasAllowlist && !slices.Contains(splitList(allowed), class):
		return fmt.Errorf("%v: %s is not allowed; add it to %s in %s", v.Origin, class, allowedModulesProperty, optionsPlaces)
	case !hasAllowlist && slices.Contains(splitList(disallowed), class):
		return fmt.Errorf("%v: %s is not allowed; remove it from %s in %s",
			v.Origin, class, disallowedModulesProperty, optionsPlaces)
	}
	return nil
}

// addAllowedURLs applies allowedURLsProperty from KAFKA_OPTS to the URLs of OAUTHBEARER.
//
// Package sasl knows only the key of the same name. Without that key it accepts any https: URL, and no other one. So
// this function sets the key if the property allows a file: or http: URL that is in use. And it returns an error for
// each https: URL that the property does not list, which package sasl would not notice.
func (l *List) addAllowedURLs(in Input) error {
	list, isSet := l.system[allowedURLsProperty]
	if !isSet {
		return nil
	}
	allowed := splitList(list)

	keyIsNeeded := false
	var unlisted []string
	var problems []error
	for _, v := range l.bearerURLsWithoutAllowlist(in) {
		url := v.Text
		isListed := slices.Contains(allowed, url)
		isHTTPS := strings.HasPrefix(url, "https:")

		switch {
		case isListed && !isHTTPS:
			keyIsNeeded = true
		case !isListed && isHTTPS:
			unlisted = append(unlisted, url)
			problems = append(problems, fmt.Errorf("%v: %s: the URL is not allowed; add it to %s in %s",
				v.Origin, v.Key, allowedURLsProperty, optionsPlaces))
		}
	}

	// The key has the unlisted URLs too, because the caller decides whether they are an error or only a warning.
	if keyIsNeeded {
		text := strings.Join(slices.Concat(allowed, unlisted), ",")
		l.values[allowedURLsProperty] = Value{
			Key:    allowedURLsProperty,
			Text:   text,
			Origin: Origin{Kind: SystemProperty, Name: allowedURLsProperty},
			Secret: len(unlisted) > 0,
		}
	}
	return joinDistinct(problems)
}

// issuerURLKey returns the key of the URL that OAUTHBEARER calls: a server fetches the issuer's keys, and a client its token.
func issuerURLKey(in Input) string {
	if in.Client {
		return "sasl.oauthbearer.token.endpoint.url"
	}
	return "sasl.oauthbearer.jwks.endpoint.url"
}

// bearerURLsWithoutAllowlist returns the URL that each use of OAUTHBEARER calls. It skips the uses for which the
// properties have their own list of allowed URLs.
func (l *List) bearerURLsWithoutAllowlist(in Input) []Value {
	var urls []Value
	for _, use := range l.mechanismsInUse(in) {
		url, hasURL := use.lookUp(l, issuerURLKey(in))
		_, hasAllowlist := use.lookUp(l, allowedURLsProperty)
		if use.mechanism == sasl.OAuthBearer && hasURL && !hasAllowlist {
			urls = append(urls, url)
		}
	}
	return urls
}
