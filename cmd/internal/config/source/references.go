package source

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	providersKey = "config.providers"
	// maxResolved limits all text from providers, since a file can repeat a reference many times.
	maxResolved = 8 << 20
)

// reference matches ${provider:key} and ${provider:path:key}.
var reference = regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

// usualProvider matches the names that people give to providers.
var usualProvider = regexp.MustCompile(`(?i)env|file|dir|secret|vault`)

// IsProviderKey reports whether a key declares or configures config providers.
func IsProviderKey(key string) bool {
	return key == providersKey || strings.HasPrefix(key, providersKey+".")
}

// mustResolve reports whether a reference is harmful as the text of a key. It would be a password
// that anyone can guess, or an empty data directory.
func mustResolve(key string) bool {
	endings := []string{"password", "passphrase", "secret", ".key", jaasKey, "log.dir", "log.dirs"}
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(key, ending) })
}

// substitution is a reference and the secret that has replaced it.
type substitution struct{ reference, text string }

// resolver replaces references, once: Kafka does not look for references in a provider's text.
type resolver struct {
	list      *List
	client    bool
	declared  []string            // the names in config.providers
	providers map[string]provider // those that have been used
	visiting  map[string]bool     // references; false once they are known to lead to no circle
	size      int                 // of all text from providers
}

func (l *List) resolve(client bool) {
	r := &resolver{
		list: l, client: client, declared: split(l.text(providersKey)),
		providers: map[string]provider{}, visiting: map[string]bool{},
	}
	for _, v := range l.Values() {
		if IsProviderKey(v.Key) || !strings.Contains(v.Text, "${") {
			continue
		}
		written, other := v.Text, v
		v.Text = r.replace(&v, v.Text, l.warn)
		if other.UTF8 == written {
			v.UTF8 = v.Text
		} else if v.UTF8 = r.replace(&other, v.UTF8, func(string, ...any) {}); other.problem != nil {
			v.UTF8 = v.Text
		}
		v.Secret = len(v.resolved) > 0
		l.values[v.Key] = v
	}
}

// replace returns a text of v without its references, and notes their secrets and problems in v.
func (r *resolver) replace(v *Value, text string, warn func(string, ...any)) string {
	return trim(reference.ReplaceAllStringFunc(text, func(ref string) string {
		if v.problem != nil && r.size > maxResolved {
			return ref
		}
		name := reference.FindStringSubmatch(ref)[1]
		if !slices.Contains(r.declared, name) && !usualProvider.MatchString(name) &&
			(len(r.declared) == 0 || text != ref && !strings.Contains(text, `"`+ref+`"`)) {
			return ref // a password may have these characters by chance
		}
		secret, err := r.lookUp(ref)
		if err == nil {
			v.resolved = append(v.resolved, substitution{ref, secret})
			err = r.checkChain(ref, secret)
		} else {
			secret = ref
		}
		switch {
		case err == nil:
		case errors.As(err, new(missing)) && !mustResolve(v.Key):
			warn("%v: %s: %s is not resolved: %v", v.Origin, v.Key, ref, err)
		case v.problem == nil:
			v.problem = fmt.Errorf("cannot resolve %s: %w", ref, err)
		default:
			v.problem = fmt.Errorf("%.1000v; cannot resolve %s: %w", v.problem, ref, err)
		}
		return secret
	}))
}

// lookUp returns the text of a reference.
func (r *resolver) lookUp(ref string) (string, error) {
	parts := reference.FindStringSubmatch(ref)
	name, path, key := parts[1], parts[2], parts[3]
	if r.providers[name] == nil {
		p, err := r.open(name)
		if err != nil {
			p = func(_, _ string) (string, error) { return "", err }
		}
		r.providers[name] = p
	}
	if strings.Contains(ref[1:], "${") && slices.Contains(r.declared, name) {
		return "", errors.New("references cannot be nested; write the inner value itself")
	}
	if r.size <= maxResolved {
		text, err := r.providers[name](path, key)
		if r.size += len(text); r.size <= maxResolved {
			return text, err
		}
	}
	return "", errors.New("the config providers return more than 8 MiB in total; check their paths")
}

// open sets up a provider at its first use. An unused one may have any class.
func (r *resolver) open(name string) (provider, error) {
	classKey := providersKey + "." + name + ".class"
	class := r.list.text(classKey)
	if !slices.Contains(r.declared, name) || class == "" {
		return nil, missingf("there is no provider %q; list it in %s and set %s", name, providersKey, classKey)
	}
	if list, set := r.list.system[allowedProviders]; set && !slices.Contains(split(list), class) {
		if r.client {
			return nil, fmt.Errorf("%s is not allowed; add it to %s in %s", class, allowedProviders, optsVariable)
		}
		r.list.warn("%s: %s does not list %s; as in Kafka, that does not restrict a server's own properties",
			optsVariable, allowedProviders, class)
	}
	create := providerClasses[class]
	if create == nil {
		return nil, fmt.Errorf("%s: YAKt cannot load the Java class %s; "+
			"use %sEnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider", classKey, class, providerPackage)
	}
	return create(parameters{providersKey + "." + name + ".param.", r.list})
}

var errCircle = errors.New("the config providers refer to each other in a circle; let one of them hold the value")

// checkChain returns an error if the text of a reference has further references, which would stay.
// It follows them only to tell a circle from a chain.
func (r *resolver) checkChain(ref, text string) (err error) {
	for _, next := range reference.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(r.declared, next[1]) {
			continue
		}
		err = cmp.Or(err, missingf("its value has another reference, which Kafka does not follow; store the value itself"))
		r.visiting[ref] = true
		open, seen := r.visiting[next[0]]
		if !seen {
			text, _ := r.lookUp(next[0])
			open = r.checkChain(next[0], text) == errCircle
		}
		if open {
			return errCircle
		}
	}
	r.visiting[ref] = false
	return err
}
