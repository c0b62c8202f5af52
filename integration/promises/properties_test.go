package promises

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestReleasedPropertiesAreNotIgnored starts the server with a value for each key in the tables of
// the released source. It must neither refuse one, nor warn that it ignores one.
func TestReleasedPropertiesAreNotIgnored(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	promised := releasedKeys(t)
	files := append(sourceFiles(t, "testdata", "*.properties"), sourceFiles(t, "testdata", "*", "*.properties")...)
	promised.keptIn(t, matches(t, `(?m)^(?:listener\.name\.controller\.plain\.)?([a-z0-9.]+)=`, files),
		"testdata has no value for the key")

	for _, file := range files {
		for _, p := range []program{programOf(t, previous), todaysProgram(t)} {
			// The warning about this key shows that the test would see one about the others.
			const unknown = "an.unknown.key"
			server := p.launch(t, "--config", writeProperties(t, []string{fillIn(t, file), unknown + "=1"}))
			ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
			err := server.Output().WaitFor(ctx, func(text string) bool {
				return harness.BannerField(text, "cluster id") != ""
			})
			cancel()
			server.Kill()
			output := server.Output().String()
			if err != nil {
				t.Fatalf("%s does not start with %s: %v\n%s", p, file, err, output)
			}
			warning := regexp.MustCompile(`(?im)^.*(ignor|no effect).*$`)
			warnings := strings.Join(warning.FindAllString(output, -1), "\n")
			if !strings.Contains(warnings, unknown) {
				t.Errorf("%s does not warn that it ignores %s:\n%s", p, unknown, output)
			}
			for _, word := range regexp.MustCompile(`[a-z0-9.]+`).FindAllString(warnings, -1) {
				if promised[strings.TrimPrefix(word, "listener.name.controller.plain.")] {
					t.Errorf("%s ignores %s", p, word)
				}
			}
		}
	}
}

// releasedKeys returns the keys that have an effect in the previous release. Its page is generated from its table.
func releasedKeys(t *testing.T) names {
	page := referencePage(t, previous, "settings.md")
	keys := names{}
	for _, listed := range regexp.MustCompile("(?m)^\\| `[a-z0-9.]+`|^(`[a-z0-9.]+` ?)+$").FindAllString(page, -1) {
		for _, key := range regexp.MustCompile(`[a-z0-9.]+`).FindAllString(listed, -1) {
			keys[key] = true
		}
	}
	return keys
}

// fillIn returns a properties file with new keys, a free address and an empty directory.
func fillIn(t *testing.T, file string) string {
	ca := harness.NewCA(t)
	pem := strings.ReplaceAll(readFile(t, ca.Issue(t, "controller")), "\n", `\n`)
	chain := strings.Index(pem, "-----BEGIN CERTIFICATE")
	jwks, err := filepath.Abs("testdata/jwks.json")
	must(t, err)
	return strings.NewReplacer(
		"${addr}", harness.FreeAddr(t), "${data}", newDir(t), "${stores}", ca.Dir, "${password}", "secret",
		"${key}", pem[:chain], "${chain}", pem[chain:], "${jwks}", "file://"+jwks,
		"${client}", writeProperties(t, []string{"security.protocol=PLAINTEXT"}),
	).Replace(readFile(t, file))
}
