package source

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

// A provider returns the text of ${name:path:key}. Its errors never quote what it has read.
type provider func(path, key string) (string, error)

// missing is the error of a provider in a case in which Kafka goes on, and keeps the reference as
// text. Any other error stops Kafka too.
type missing struct{ error }

func missingf(format string, args ...any) error { return missing{fmt.Errorf(format, args...)} }

// parameters are the keys config.providers.NAME.param.* of one provider.
type parameters struct {
	prefix string
	list   *List
}

// get returns a parameter and its whole key. Kafka resolves no references in parameters, which also
// rules out providers that configure each other in a circle.
func (p parameters) get(name string) (text, key string, set bool, err error) {
	key = p.prefix + name
	v, set := p.list.values[key]
	if r := reference.FindString(v.Text); r != "" {
		err = fmt.Errorf("%s has the reference %s, but config providers cannot depend on each other or form "+
			"a circle; write the value itself", key, r)
	}
	return v.Text, key, set, err
}

const providerPackage = "org.apache.kafka.common.config.provider."

// providerClasses has the constructor for each Java class that YAKt replaces.
var providerClasses = map[string]func(parameters) (provider, error){
	providerPackage + "EnvVarConfigProvider":    newEnvProvider,
	providerPackage + "FileConfigProvider":      newFileProvider,
	providerPackage + "DirectoryConfigProvider": newDirectoryProvider,
}

func newEnvProvider(p parameters) (provider, error) {
	pattern, patternKey, set, err := p.get("allowlist.pattern")
	if err != nil {
		return nil, err
	}
	allowed := func(string) bool { return true }
	if set {
		if allowed, err = matcher(pattern); err != nil {
			return nil, fmt.Errorf("%s: %w; use a pattern in RE2's syntax", patternKey, err)
		}
	}
	return func(path, name string) (string, error) {
		text, ok := p.list.env[name]
		switch {
		case path != "":
			return "", errors.New("a variable has no path and no default; write ${PROVIDER:VARIABLE}")
		case !allowed(name):
			return "", missingf("the variable is not allowed; add it to %s", patternKey)
		case !ok:
			return "", missingf("the variable is not set; set it")
		}
		return text, nil
	}, nil
}

// matcher returns a function that matches whole names. Go has no lookahead, but one at the start is
// the usual way to allow all variables except some.
func matcher(pattern string) (func(string) bool, error) {
	if rest, ok := strings.CutPrefix(strings.TrimPrefix(pattern, "^"), "(?!"); ok {
		for i := range min(len(rest), 1000) {
			if _, err := regexp.Compile(rest[:i]); rest[i] != ')' || err != nil {
				continue
			}
			except, err := regexp.Compile("^(?:" + rest[:i] + ")")
			if err != nil {
				return nil, err
			}
			others, err := matcher(rest[i+1:])
			return func(name string) bool { return !except.MatchString(name) && others(name) }, err
		}
	}
	if _, err := regexp.Compile(pattern); err != nil {
		return nil, err
	}
	whole, err := regexp.Compile("^(?:" + pattern + ")$")
	return whole.MatchString, err
}

func newFileProvider(p parameters) (provider, error) {
	allowed, err := allowedPaths(p)
	if err != nil {
		return nil, err
	}
	type file struct {
		values map[string]string
		err    error
	}
	files := map[string]file{} // a pipe can only be read once
	return func(path, key string) (string, error) {
		if err := allowed(path); err != nil {
			return "", err
		}
		f, known := files[path]
		if !known {
			f.values, f.err = readSecrets(path)
			files[path] = f
		}
		text, ok := f.values[key]
		if f.err == nil && !ok {
			return "", missingf("the file has no such key; add it")
		}
		return text, f.err
	}, nil
}

// readSecrets reads a properties file in UTF-8, unlike the file that refers to it.
func readSecrets(path string) (map[string]string, error) {
	content, err := properties.ReadFile(path)
	if err != nil {
		return nil, err
	}
	all, err := properties.Parse(content, properties.UTF8)
	if err != nil {
		return nil, within(path, err)
	}
	values := map[string]string{}
	for _, p := range all {
		if strings.ContainsRune(p.Value, '\uFFFD') {
			return nil, fmt.Errorf("%s: line %d is not valid UTF-8; save the file in that encoding", path, p.Line)
		}
		values[p.Key] = p.Value
	}
	return values, nil
}

func newDirectoryProvider(p parameters) (provider, error) {
	allowed, err := allowedPaths(p)
	if err != nil {
		return nil, err
	}
	return func(dir, name string) (string, error) {
		if err := allowed(dir); err != nil {
			return "", err
		}
		path := dir + string(filepath.Separator) + name // Join would resolve .. differently from the system
		info, err := os.Stat(path)
		if errors.Is(err, os.ErrPermission) {
			return "", err
		}
		if err != nil || !info.Mode().IsRegular() || name != filepath.Base(name) {
			return "", missingf("the directory has no such file; add it")
		}
		content, err := properties.ReadFile(path)
		if err == nil && !utf8.Valid(content) {
			err = errors.New("the file is not valid UTF-8; save it in that encoding")
		}
		return strings.TrimPrefix(string(content), "\uFEFF"), err
	}, nil
}

// allowedPaths returns a function that refuses paths outside the parameter allowed.paths. Links are
// followed first, as in Kafka 4.4.
func allowedPaths(p parameters) (func(path string) error, error) {
	list, key, _, err := p.get("allowed.paths")
	if err != nil {
		return nil, err
	}
	var roots []string
	for _, root := range split(list) {
		if !filepath.IsAbs(root) {
			return nil, fmt.Errorf("%s: %s is relative; use an absolute path", key, root)
		}
		target, err := filepath.EvalSymlinks(root)
		if err != nil {
			return nil, fmt.Errorf("%s: %w; list only paths that exist", key, err)
		}
		roots = append(roots, target)
	}
	return func(path string) error {
		if path == "" {
			return missingf("the path is missing; write ${PROVIDER:PATH:KEY}")
		}
		if list == "" {
			return nil
		}
		target, err := realPath(path)
		if err != nil {
			return missing{err}
		}
		if !slices.ContainsFunc(roots, func(root string) bool {
			below, err := filepath.Rel(root, target)
			return err == nil && filepath.IsLocal(below)
		}) {
			return missingf("%s is not allowed; add it to %s", target, key)
		}
		return nil
	}, nil
}

// realPath returns an absolute path without links.
func realPath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		dir, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = dir + string(filepath.Separator) + path
	}
	return filepath.EvalSymlinks(path)
}
