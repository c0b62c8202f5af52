package source

// This file replaces Kafka's three config providers, which YAKt cannot load as Java classes:
//
//	EnvVarConfigProvider     ${NAME:VARIABLE}        a variable of the environment
//	FileConfigProvider       ${NAME:FILE:KEY}        one key of a properties file
//	DirectoryConfigProvider  ${NAME:DIRECTORY:FILE}  the whole content of a file
//
// The parameters allowlist.pattern and allowed.paths limit what a provider may read. kubernetes.go has a fourth one.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"yakt/records/properties"
)

const (
	// providerPackage is the Java package of Kafka's providers.
	providerPackage = "org.apache.kafka.common.config.provider."
	// maxLookaheadBytes limits the search for the end of a lookahead in allowlist.pattern, each step of which compiles
	// a regular expression.
	maxLookaheadBytes = 1000
)

// A provider returns the text of ${name:path:key}. Its errors never quote what it has read, since that is a secret.
type provider func(path, key string) (string, error)

// providerClasses has the constructor for each Java class that YAKt replaces.
var providerClasses = map[string]func(parameters) (provider, error){
	providerPackage + "EnvVarConfigProvider":    newEnvProvider,
	providerPackage + "FileConfigProvider":      newFileProvider,
	providerPackage + "DirectoryConfigProvider": newDirectoryProvider,
	secretProviderClass:                         newSecretProvider,
}

// missingError is the error of a provider in a case in which Kafka goes on, and keeps the reference as text. Any other
// error stops Kafka too.
type missingError struct{ error }

// missingf returns a missingError with the text that fmt.Errorf gives.
func missingf(format string, args ...any) error { return missingError{fmt.Errorf(format, args...)} }

// parameters gives access to the parameters of one provider.
type parameters struct {
	// prefix is config.providers.NAME.param., with which the key of each parameter begins.
	prefix string
	// list has all properties, and the environment.
	list *List
}

// key returns the whole key of a parameter, for messages.
func (p parameters) key(name string) string { return p.prefix + name }

// get returns the value of a parameter, and whether it is set. It refuses a value with a reference: Kafka resolves none
// in parameters, which also rules out providers that configure each other in a circle.
func (p parameters) get(name string) (text string, set bool, err error) {
	v, set := p.list.values[p.key(name)]
	if ref := referencePattern.FindString(v.Text); ref != "" {
		err = fmt.Errorf("%s has the reference %s, but a config provider's own settings cannot contain references; "+
			"use a literal value", p.key(name), ref)
	}
	return v.Text, set, err
}

// newEnvProvider returns a provider of the variables whose names match allowlist.pattern, or of all without that.
func newEnvProvider(params parameters) (provider, error) {
	const parameter = "allowlist.pattern"
	pattern, hasPattern, err := params.get(parameter)
	if err != nil {
		return nil, err
	}

	isAllowed := func(string) bool { return true }
	if hasPattern {
		isAllowed, err = compileAllowlist(pattern)
		if err != nil {
			return nil, fmt.Errorf("%s: %w; use a pattern in RE2's syntax", params.key(parameter), err)
		}
	}

	return func(path, name string) (string, error) {
		text, isSet := params.list.env[name]
		switch {
		case path != "":
			return "", errors.New("a reference to a variable cannot have a path or a default; write ${PROVIDER:VARIABLE}")
		case !isAllowed(name):
			return "", missingf("the variable is not allowed; add it to %s", params.key(parameter))
		case !isSet:
			return "", missingf("the variable is not set; set it")
		}
		return text, nil
	}, nil
}

// compileAllowlist returns a function that reports whether a whole name matches a pattern that was written for Java.
//
// Go's regular expressions have no lookahead. But a negative one at the start, as in (?!SECRET_).*, is the usual way to
// allow all variables except some. So that case becomes two expressions: one must not match, and the other must.
func compileAllowlist(pattern string) (func(name string) bool, error) {
	excluded, rest, found := cutNegativeLookahead(pattern)
	if !found {
		return compileWholeMatch(pattern)
	}

	excludedPrefix, err := regexp.Compile("^(?:" + excluded + ")")
	if err != nil {
		return nil, err
	}
	matchesRest, err := compileAllowlist(rest)
	if err != nil {
		return nil, err
	}
	return func(name string) bool { return !excludedPrefix.MatchString(name) && matchesRest(name) }, nil
}

// cutNegativeLookahead splits a pattern of the form (?!excluded)rest, which may begin with ^.
func cutNegativeLookahead(pattern string) (excluded, rest string, found bool) {
	afterOpening, ok := strings.CutPrefix(strings.TrimPrefix(pattern, "^"), "(?!")
	if !ok {
		return "", "", false
	}

	// The lookahead ends at the first parenthesis before which it is a valid expression. That skips parentheses
	// which are escaped, are in brackets, or close an inner group.
	for i := range min(len(afterOpening), maxLookaheadBytes) {
		if afterOpening[i] != ')' {
			continue
		}
		if _, err := regexp.Compile(afterOpening[:i]); err == nil {
			return afterOpening[:i], afterOpening[i+1:], true
		}
	}
	return "", "", false
}

// compileWholeMatch returns a function that reports whether a pattern matches all of a name.
func compileWholeMatch(pattern string) (func(name string) bool, error) {
	// The pattern must be valid by itself. Otherwise one such as a)|(b would break out of the anchors below.
	if _, err := regexp.Compile(pattern); err != nil {
		return nil, err
	}

	whole, err := regexp.Compile("^(?:" + pattern + ")$")
	if err != nil {
		return nil, err
	}
	return whole.MatchString, nil
}

// newFileProvider returns a provider of the keys in properties files.
func newFileProvider(params parameters) (provider, error) {
	allowed, err := newAllowedPaths(params)
	if err != nil {
		return nil, err
	}

	// Each file is read only once, even if that fails, because it may be a pipe.
	type readResult struct {
		values map[string]string
		err    error
	}
	files := map[string]readResult{}

	return func(path, key string) (string, error) {
		if err := allowed.check(path); err != nil {
			return "", err
		}

		file, wasRead := files[path]
		if !wasRead {
			file.values, file.err = readSecrets(path)
			files[path] = file
		}
		if file.err != nil {
			return "", file.err
		}

		text, ok := file.values[key]
		if !ok {
			return "", missingf("the file has no such key; add it")
		}
		return text, nil
	}, nil
}

// readSecrets reads the properties file of a provider. That is in UTF-8, unlike the file that refers to it.
func readSecrets(path string) (map[string]string, error) {
	content, err := properties.ReadFile(path)
	if err != nil {
		return nil, err
	}
	all, err := properties.Parse(content, properties.UTF8)
	if err != nil {
		return nil, prefixLines(path, err)
	}

	values := map[string]string{}
	for _, property := range all {
		// The parser has put this character in the place of each invalid byte.
		if strings.ContainsRune(property.Value, '\uFFFD') {
			return nil, fmt.Errorf("%s: line %d is not valid UTF-8; save the file in that encoding", path, property.Line)
		}
		values[property.Key] = property.Value
	}
	return values, nil
}

// newDirectoryProvider returns a provider of the contents of files.
func newDirectoryProvider(params parameters) (provider, error) {
	allowed, err := newAllowedPaths(params)
	if err != nil {
		return nil, err
	}

	return func(dir, name string) (string, error) {
		if err := allowed.check(dir); err != nil {
			return "", err
		}
		return readFileIn(dir, name)
	}, nil
}

// readFileIn returns the text of a regular file that is directly in a directory. As in Kafka's DirectoryConfigProvider,
// that file may be a symbolic link, whose target is not compared with allowed.paths.
func readFileIn(dir, name string) (string, error) {
	path := joinUncleaned(dir, name)
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrPermission) {
		return "", err
	}

	// Only the directory has passed allowed.paths, so a name such as ../secret must not lead out of it.
	isPlainName := name == filepath.Base(name)
	if err != nil || !info.Mode().IsRegular() || !isPlainName {
		return "", missingf("the directory has no such file; add it")
	}

	text, err := properties.ReadText(path)
	if err == nil && !utf8.ValidString(text) {
		err = errors.New("the file is not valid UTF-8; save it in that encoding")
	}
	return text, err
}

// allowedPaths is the parameter allowed.paths, which lists the directories and files that a provider may read. As in
// Kafka 4.4, the symbolic links in the path of a reference are followed before it is compared with the list.
type allowedPaths struct {
	// key is the whole key of the parameter, for messages.
	key string
	// restricted is false if the parameter is missing or empty. Any path is allowed then.
	restricted bool
	// roots are the listed paths, without symbolic links.
	roots []string
}

// newAllowedPaths reads the parameter. Each path in it must be absolute, and must exist.
func newAllowedPaths(params parameters) (*allowedPaths, error) {
	const parameter = "allowed.paths"
	list, _, err := params.get(parameter)
	if err != nil {
		return nil, err
	}

	allowed := &allowedPaths{key: params.key(parameter), restricted: list != ""}
	for _, root := range splitList(list) {
		if !filepath.IsAbs(root) {
			return nil, fmt.Errorf("%s: %s is relative; use an absolute path", allowed.key, root)
		}
		target, err := filepath.EvalSymlinks(root)
		if err != nil {
			return nil, fmt.Errorf("%s: %w; list only paths that exist", allowed.key, err)
		}
		allowed.roots = append(allowed.roots, target)
	}
	return allowed, nil
}

// check returns a missingError if the path in a reference is empty or is not allowed.
func (a *allowedPaths) check(path string) error {
	if path == "" {
		return missingf("the path is missing; write ${PROVIDER:PATH:KEY}")
	}
	if !a.restricted {
		return nil
	}

	target, err := realPath(path)
	if err != nil {
		return missingError{err}
	}
	if !slices.ContainsFunc(a.roots, func(root string) bool { return isWithin(root, target) }) {
		return missingf("%s is not allowed; add it to %s", target, a.key)
	}
	return nil
}

// isWithin reports whether a path is root itself or is below it.
func isWithin(root, path string) bool {
	relative, err := filepath.Rel(root, path)
	return err == nil && filepath.IsLocal(relative)
}

// realPath returns an absolute path without symbolic links.
func realPath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		workingDir, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = joinUncleaned(workingDir, path)
	}
	return filepath.EvalSymlinks(path)
}

// joinUncleaned joins two paths as they are. filepath.Join would remove each .. with the name before it. If that name
// is a symbolic link, the operating system arrives somewhere else.
func joinUncleaned(dir, path string) string { return dir + string(filepath.Separator) + path }
