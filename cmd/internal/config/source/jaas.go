package source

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

const (
	jaasKey = "sasl.jaas.config"
	bearer  = sasl.OAuthBearer
)

// use is a SASL mechanism of a listener, or that of a client.
type use struct {
	listener  string // in lower case; empty for a client
	mechanism string
}

// keys returns the forms of a key that apply to the mechanism, the strongest first.
func (u use) keys(key string) []string {
	if u.listener == "" {
		return []string{key}
	}
	listener, mechanism := "listener.name."+u.listener+".", strings.ToLower(u.mechanism)+"."
	return []string{listener + mechanism + key, mechanism + key, listener + key, key}
}

// value returns the strongest form of a key that is not empty.
func (u use) value(l *List, key string) (Value, bool) {
	for _, key := range u.keys(key) {
		if v := l.values[key]; v.Text != "" {
			return v, true
		}
	}
	return Value{}, false
}

// protocols returns the security protocol of each controller listener, or that of a client.
func (l *List) protocols(in Input) (listeners, protocols []string) {
	if in.Client {
		return []string{""}, []string{strings.ToUpper(l.text("security.protocol"))}
	}
	listeners = split(strings.ToLower(cmp.Or(l.text("controller.listener.names"), "controller")))
	if in.Listener != "" && len(listeners) > 0 {
		listeners[0] = strings.ToLower(in.Listener)
	}
	for _, listener := range listeners {
		protocol, mapped := ProtocolOf(listener, l.text("listener.security.protocol.map"))
		if !mapped {
			protocol = strings.ToUpper(listener)
		}
		protocols = append(protocols, protocol)
	}
	return listeners, protocols
}

// ProtocolOf looks a listener up in a listener.security.protocol.map. Its last entry counts.
func ProtocolOf(listener, protocolMap string) (protocol string, mapped bool) {
	for _, entry := range split(protocolMap) {
		if name, value, _ := strings.Cut(entry, ":"); strings.EqualFold(trim(name), listener) {
			protocol, mapped = strings.ToUpper(trim(value)), true
		}
	}
	return protocol, mapped
}

func (l *List) usesTLS(in Input) bool {
	_, protocols := l.protocols(in)
	return strings.Contains(strings.Join(protocols, ","), "SSL")
}

// mechanisms returns the mechanisms in use that may need a login module. A server has the users of
// SCRAM in its metadata.
func (l *List) mechanisms(in Input) (all []use) {
	listeners, protocols := l.protocols(in)
	for i, listener := range listeners {
		if protocols[i] != "SASL_SSL" && protocols[i] != "SASL_PLAINTEXT" {
			continue
		}
		if in.Client {
			return []use{{mechanism: l.text("sasl.mechanism")}}
		}
		const key = "sasl.enabled.mechanisms"
		for _, mechanism := range split(cmp.Or(l.text("listener.name."+listener+"."+key), l.text(key))) {
			if mechanism == sasl.Plain || mechanism == bearer {
				all = append(all, use{listener, mechanism})
			}
		}
	}
	return all
}

// addLoginModule takes the sasl.jaas.config of a mechanism from the JAAS file, if the properties
// have none.
func (l *List) addLoginModule(u use, strict bool) error {
	location, key := l.system[jaasProperty], u.keys(jaasKey)[0]
	if location == "" || l.text(key) != "" {
		return nil
	}
	if shared, ok := u.value(l, jaasKey); ok && serves(u.mechanism, shared.Text) {
		l.warn("%v: %s is used instead of the JAAS file in %s, although Kafka prefers the file; "+
			"remove the key, or rename it to %s", shared.Origin, shared.Key, optsVariable, key)
		return nil
	}
	v, err := l.readLoginModule(u, location)
	if err == nil {
		err = l.checkModule(v)
	}
	switch {
	case err == nil:
		v.Key = key
		l.values[key] = v
	case u.listener != "" && u.mechanism == bearer && !strict: // a server can do without the module
		l.warn("%v", err)
		return nil
	}
	return err
}

// serves reports whether a server can use a sasl.jaas.config for a mechanism. One without the
// prefixes of listener and mechanism is often meant for the tools that read the same file.
func serves(mechanism, config string) bool {
	if mechanism == bearer {
		return strings.Contains(config, "OAuthBearerLoginModule")
	}
	users, err := sasl.Users(config)
	return err == nil && len(users) > 0
}

func (l *List) readLoginModule(u use, location string) (Value, error) {
	path, err := l.expand(strings.TrimPrefix(location, "=")) // a second = turns off Java's other files
	if err != nil {
		return Value{}, fmt.Errorf("%s: %s: %w", optsVariable, jaasProperty, err)
	}
	if parsed, err := url.Parse(path); err == nil && parsed.Scheme == "file" {
		path = cmp.Or(parsed.Path, parsed.Opaque)
	}
	content, err := properties.ReadFile(path)
	if err != nil {
		return Value{}, fmt.Errorf("%s: %s: %w", optsVariable, jaasProperty, err)
	}
	file, err := sasl.ParseJAASFile(string([]rune(string(content)))) // Java reads it as UTF-8
	if err != nil {
		return Value{}, within(path, err)
	}
	sections := []string{u.listener + ".KafkaServer", "KafkaServer"}
	if u.listener == "" {
		sections = []string{"KafkaClient"}
	}
	text, line, err := file.Config(u.mechanism, sections, l.expand)
	if err != nil {
		return Value{}, within(path, err)
	}
	return Value{Text: text, UTF8: text, Origin: Origin{JAASFile, path, line}, Secret: true}, nil
}

// placeholder matches ${name}, and ${{text}}, which Java keeps.
var placeholder = regexp.MustCompile(`(?s)\$\{\{.*?(\}\}|$)|\$\{[^}]*\}`)

// expand replaces ${name} by a system property. The error has no name, since that may be a part of
// a password.
func (l *List) expand(text string) (_ string, err error) {
	dir, _ := os.Getwd()
	builtIn := map[string]string{
		"/": string(filepath.Separator), "file.separator": string(filepath.Separator), "user.dir": dir,
		"user.home": cmp.Or(l.env["HOME"], l.env["USERPROFILE"]), "user.name": cmp.Or(l.env["USER"], l.env["USERNAME"]),
	}
	text = placeholder.ReplaceAllStringFunc(text, func(found string) string {
		if strings.HasPrefix(found, "${{") {
			return found
		}
		name := found[2 : len(found)-1]
		value, set := l.system[name]
		if !set && builtIn[name] == "" {
			err = errors.New("${…} names a system property that is not set; add -DNAME=VALUE to " + optsVariable)
		}
		if set {
			return value
		}
		return builtIn[name]
	})
	return text, err
}
