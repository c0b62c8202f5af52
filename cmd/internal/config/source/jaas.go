package source

// A SASL mechanism gets its users and passwords from a login module. Kafka takes that from the key sasl.jaas.config,
// or else from a JAAS file that KAFKA_OPTS names. This file turns the second way into the first, so that other packages
// need to know only the key.

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"yakt/records/properties"
	"yakt/wire/sasl"
)

// jaasKey is the property with the login module of a mechanism.
const jaasKey = "sasl.jaas.config"

// addLoginModule sets the sasl.jaas.config of one mechanism from the JAAS file, if there is such a file and the
// properties have no module for it. strict says that KAFKA_OPTS is known to be meant for this program.
func (l *List) addLoginModule(use mechanismUse, strict bool) error {
	location := l.system[jaasFileProperty]
	specificKey := use.keys(jaasKey)[0] // For a server, this form has the prefixes of both listener and mechanism.
	if location == "" || l.text(specificKey) != "" {
		return nil
	}

	// A form with fewer prefixes wins over the file too, if it fits. Kafka decides otherwise, so that gets a warning.
	general, hasGeneral := use.lookUp(l, jaasKey)
	if hasGeneral && fitsServer(use.mechanism, general.Text) {
		l.warn("%v: %s is used instead of the JAAS file in %s, although Kafka prefers the file; "+
			"remove the key to use the file, or rename it to %s to keep its value", general.Origin, general.Key, optsVariable, specificKey)
		return nil
	}

	module, err := l.readLoginModule(use, location)
	if err == nil {
		err = l.checkModule(module)
	}
	if err != nil {
		// A server can offer OAUTHBEARER without a module, so a file that may be another program's must not stop it.
		moduleIsOptional := !use.isClient() && use.mechanism == sasl.OAuthBearer
		if moduleIsOptional && !strict {
			l.warn("%v", err)
			return nil
		}
		return err
	}

	module.Key = specificKey
	l.values[specificKey] = module
	return nil
}

// fitsServer reports whether a server can use a login module for PLAIN or OAUTHBEARER. A sasl.jaas.config without the
// prefixes of listener and mechanism often does not fit, because it is meant for the tools that read the same file.
func fitsServer(mechanism, module string) bool {
	if mechanism == sasl.OAuthBearer {
		return strings.Contains(module, "OAuthBearerLoginModule")
	}
	users, err := sasl.Users(module)
	return err == nil && len(users) > 0
}

// readLoginModule returns the module for one mechanism in the JAAS file at a location, as a value without a key.
func (l *List) readLoginModule(use mechanismUse, location string) (Value, error) {
	path, err := l.localPath(location)
	if err != nil {
		return Value{}, fmt.Errorf("%s: %s: %w", optsVariable, jaasFileProperty, err)
	}
	content, err := properties.ReadText(path)
	if err != nil {
		return Value{}, fmt.Errorf("%s: %s: %w", optsVariable, jaasFileProperty, err)
	}

	// Java reads this file as UTF-8. The conversion to runes replaces each invalid byte with U+FFFD.
	inUTF8 := string([]rune(content))
	file, err := sasl.ParseJAASFile(inUTF8)
	if err != nil {
		return Value{}, prefixLines(path, err)
	}

	// A listener's own section wins over the one for all servers.
	sections := []string{use.listener + ".KafkaServer", "KafkaServer"}
	if use.isClient() {
		sections = []string{"KafkaClient"}
	}
	text, line, err := file.Config(use.mechanism, sections, l.expandPlaceholders)
	if err != nil {
		return Value{}, prefixLines(path, err)
	}

	origin := Origin{Kind: JAASFile, Name: path, Line: line}
	return Value{Text: text, Origin: origin, Secret: true}, nil
}

// localPath turns the value of a system property for a file, which may be a file: URL and may have placeholders, into a path.
func (l *List) localPath(location string) (string, error) {
	// In -Dname==path, the second equals sign tells Java to read no other file of that kind. YAKt reads none anyway.
	location = strings.TrimPrefix(location, "=")
	path, err := l.expandPlaceholders(location)
	if err != nil {
		return "", err
	}

	parsed, err := url.Parse(path)
	if err != nil || parsed.Scheme != "file" {
		return path, nil
	}
	return cmp.Or(parsed.Path, parsed.Opaque), nil // A relative path, as in file:jaas.conf, is in Opaque.
}

// placeholder matches ${name}. It also matches ${{text}}, which Java keeps as it is.
var placeholder = regexp.MustCompile(`(?s)\$\{\{.*?(\}\}|$)|\$\{[^}]*\}`)

// expandPlaceholders replaces each ${name} by the system property with that name, as Java does in a JAAS file. If one
// is not set, the error does not name it, since what looks like a placeholder may be a part of a password.
func (l *List) expandPlaceholders(text string) (expanded string, err error) {
	builtIn := l.builtInProperties()
	expanded = placeholder.ReplaceAllStringFunc(text, func(match string) string {
		if strings.HasPrefix(match, "${{") {
			return match
		}

		name := match[len("${") : len(match)-len("}")]
		if value, ok := l.system[name]; ok {
			return value
		}
		if builtIn[name] == "" {
			err = errors.New("${…} names a system property that is not set; add -DNAME=VALUE to " + optsVariable)
		}
		return builtIn[name]
	})
	return expanded, err
}

// builtInProperties returns those system properties that Java sets by itself, and that YAKt can supply too.
func (l *List) builtInProperties() map[string]string {
	workingDir, _ := os.Getwd() // After a failure it is empty, and user.dir counts as not set.
	return map[string]string{
		"/":              string(filepath.Separator),
		"file.separator": string(filepath.Separator),
		"user.dir":       workingDir,
		// The second variable of each pair is that of Windows.
		"user.home": cmp.Or(l.env["HOME"], l.env["USERPROFILE"]),
		"user.name": cmp.Or(l.env["USER"], l.env["USERNAME"]),
	}
}
