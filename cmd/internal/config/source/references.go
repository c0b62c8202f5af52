package source

// This file replaces references such as ${env:PASSWORD} or ${file:/path:key} with the text that a config provider
// returns for them (KIP-297, KIP-421). providers.go has the providers themselves.
//
// If a provider has no value, Kafka keeps the reference as text. YAKt does so too, with a warning, except in the keys
// where that text would do harm. The errors are stored in each Value, and List.Check reports them.

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"yakt/controller/configs"
)

const (
	// providersKey lists the names of the providers. Each has its class and parameters in keys below this one.
	providersKey = "config.providers"
	// maxResolvedBytes limits all text from providers together, since a file can repeat a reference many times.
	maxResolvedBytes = 8 << 20
)

// referencePattern matches ${provider:key} and ${provider:path:key}. Its groups are provider, path and key.
var referencePattern = regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

// usualProviderName matches the names that people give to providers.
var usualProviderName = regexp.MustCompile(`(?i)env|file|dir|secret|vault`)

// errCycle is the error for references whose texts lead back to one of them.
var errCycle = errors.New("the references are circular; replace one of them with a literal value")

// IsProviderKey reports whether a key declares or configures config providers.
func IsProviderKey(key string) bool {
	return key == providersKey || strings.HasPrefix(key, providersKey+".")
}

// mustResolve reports whether an unresolved reference would do harm as the value of a key. It would be a password that
// anyone can guess, or the name of an empty data directory.
func mustResolve(key string) bool {
	endings := []string{"password", "passphrase", "secret", ".key", jaasKey, "log.dir", "log.dirs"}
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(key, ending) })
}

// substitution is a reference and the secret text that has replaced it.
type substitution struct{ reference, text string }

// resolver replaces the references in one List. It makes a single pass, because Kafka does not look for references in
// a provider's text.
type resolver struct {
	list *List
	// client says that the properties are those of a command.
	client bool
	// declared has the names in config.providers.
	declared []string
	// providers has each provider that has been used so far, by name.
	providers map[string]provider
	// onPath is the state of the search for cycles. A reference is true while the search follows its text, or if it
	// leads to a cycle. It is false once it is known to lead to none, and absent if it has not been seen.
	onPath map[string]bool
	// resolvedBytes is the size of all text that providers have returned so far.
	resolvedBytes int
}

// resolveReferences replaces the references in all values.
func (l *List) resolveReferences(client bool) {
	r := &resolver{
		list:      l,
		client:    client,
		declared:  splitList(l.text(providersKey)),
		providers: map[string]provider{},
		onPath:    map[string]bool{},
	}

	for _, v := range l.Values() {
		if !IsProviderKey(v.Key) && strings.Contains(v.Text, "${") {
			l.values[v.Key] = r.resolveValue(v)
		}
	}
}

// resolveValue returns a value with its references replaced. It records the substitutions and the errors in the result.
func (r *resolver) resolveValue(written Value) Value {
	v := written
	replaced := referencePattern.ReplaceAllStringFunc(written.Text, func(ref string) string {
		// Beyond the limit, each further reference would only add another error to this value.
		if v.referenceErr != nil && r.overLimit() {
			return ref
		}
		if !r.isMeantAsReference(ref, written.Text) {
			return ref
		}
		return r.replaceOne(&v, ref)
	})

	v.Text = configs.Trim(replaced)
	v.Secret = len(v.substitutions) > 0
	return v
}

// isMeantAsReference reports whether a match of referencePattern within a value is probably meant as a reference. A
// password may have such characters by chance, and must then cause no error.
func (r *resolver) isMeantAsReference(ref, value string) bool {
	name := referencePattern.FindStringSubmatch(ref)[1]
	if r.isDeclared(name) || usualProviderName.MatchString(name) {
		return true
	}

	// An unknown name counts if the file uses providers, and the match is the whole value or a whole quoted option.
	if len(r.declared) == 0 {
		return false
	}
	return value == ref || strings.Contains(value, `"`+ref+`"`)
}

// replaceOne returns the text for one reference in v, or the reference itself if there is none. It records the
// substitution or the error in v.
func (r *resolver) replaceOne(v *Value, ref string) string {
	text, err := r.lookUp(ref)
	if err != nil {
		r.reportUnresolved(v, ref, err)
		return ref
	}

	v.substitutions = append(v.substitutions, substitution{reference: ref, text: text})
	if err := r.checkChain(ref, text); err != nil {
		r.reportUnresolved(v, ref, err)
	}
	return text
}

// reportUnresolved warns of a reference if Kafka would go on and the key can bear it. Otherwise it adds the error to v.
func (r *resolver) reportUnresolved(v *Value, ref string, err error) {
	kafkaGoesOn := errors.As(err, new(missingError))
	switch {
	case kafkaGoesOn && !mustResolve(v.Key):
		r.list.warn("%v: %s: %s is not resolved: %v", v.Origin, v.Key, ref, err)
	case v.referenceErr == nil:
		v.referenceErr = fmt.Errorf("cannot resolve %s: %w", ref, err)
	default:
		// The earlier errors are cut off at 1,000 characters, so that the message does not grow with each reference.
		v.referenceErr = fmt.Errorf("%.1000v; cannot resolve %s: %w", v.referenceErr, ref, err)
	}
}

// isDeclared reports whether config.providers lists a name.
func (r *resolver) isDeclared(name string) bool { return slices.Contains(r.declared, name) }

// overLimit reports whether the providers have returned more than maxResolvedBytes.
func (r *resolver) overLimit() bool { return r.resolvedBytes > maxResolvedBytes }

// lookUp asks the provider of a reference for its text, and counts that against the limit.
func (r *resolver) lookUp(ref string) (string, error) {
	groups := referencePattern.FindStringSubmatch(ref)
	name := groups[1]
	path := groups[2]
	key := groups[3]
	provide := r.providerFor(name)

	isNested := strings.Contains(ref[1:], "${") // The slice skips the reference's own dollar sign.
	if isNested && r.isDeclared(name) {
		return "", errors.New("references cannot be nested; replace the inner one with a literal value")
	}

	// The limit is checked before the call, so that no more is read, and after it, for the text that exceeds it.
	if !r.overLimit() {
		text, err := provide(path, key)
		r.resolvedBytes += len(text)
		if !r.overLimit() {
			return text, err
		}
	}
	return "", errors.New("the config providers return more than 8 MiB in total; check their paths")
}

// providerFor returns the provider with a name, and sets it up at its first use. So one that is never used may have any
// class. If the setup fails, the returned provider gives that error for each reference.
func (r *resolver) providerFor(name string) provider {
	if p := r.providers[name]; p != nil {
		return p
	}

	p, err := r.newProvider(name)
	if err != nil {
		p = func(_, _ string) (string, error) { return "", err }
	}
	r.providers[name] = p
	return p
}

// newProvider sets up a provider from the keys config.providers.NAME.*.
func (r *resolver) newProvider(name string) (provider, error) {
	classKey := providersKey + "." + name + ".class"
	class := r.list.text(classKey)
	if !r.isDeclared(name) || class == "" {
		return nil, missingf("there is no provider %q; list it in %s and set %s", name, providersKey, classKey)
	}

	// KAFKA_OPTS can limit the classes. As in Kafka, that binds a command, but not a server's own properties.
	allowed, restricted := r.list.system[allowedProvidersProperty]
	if restricted && !slices.Contains(splitList(allowed), class) {
		if r.client {
			return nil, fmt.Errorf("%s is not allowed; add it to %s in %s", class, allowedProvidersProperty, optsVariable)
		}
		r.list.warn("%s: %s does not list %s; the provider is used anyway, because, as in Kafka, "+
			"that list does not apply to a server's own properties",
			optsVariable, allowedProvidersProperty, class)
	}

	create := providerClasses[class]
	if create == nil {
		return nil, fmt.Errorf("%s: YAKt cannot load the Java class %s; "+
			"use %sEnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider", classKey, class, providerPackage)
	}
	return create(parameters{prefix: providersKey + "." + name + ".param.", list: r.list})
}

// checkChain returns an error if the text of a reference has further references to declared providers, which would stay
// unresolved. It follows them, depth first, only to choose the error: errCycle for a cycle, and otherwise a missingError.
func (r *resolver) checkChain(ref, text string) error {
	hasReference := false
	for _, groups := range referencePattern.FindAllStringSubmatch(text, -1) {
		next := groups[0]
		providerName := groups[1]
		if !r.isDeclared(providerName) {
			continue
		}

		hasReference = true
		r.onPath[ref] = true
		if r.leadsToCycle(next) {
			return errCycle
		}
	}
	r.onPath[ref] = false

	if hasReference {
		return missingf("the resolved value contains another reference, which Kafka does not expand; store a literal value")
	}
	return nil
}

// leadsToCycle is one step of checkChain's search. It looks a reference up unless it has been seen before.
func (r *resolver) leadsToCycle(ref string) bool {
	if onPath, seen := r.onPath[ref]; seen {
		return onPath
	}
	text, _ := r.lookUp(ref) // A reference without a text ends the chain.
	return r.checkChain(ref, text) == errCycle
}
