package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestSoakGoesOnAndItsLogsRepeatEachFailure(t *testing.T) {
	const part = `step_trial() { run WORD=first sh -c 'echo "$WORD $YAKT_SEED"; false'; run echo second ran; }`
	output, passed := shell(t, part, `! .ci/soak trial >/dev/null && cat soak-logs/*/trial.log &&
		! sed -n 's/^ *repeat: //p' soak-logs/*/summary.log | bash && ! .ci/soak trial`)
	seeds := linesAfter("first ", output)
	if !passed || len(seeds) != 3 {
		t.Fatalf("want a failure of a soak, of its printed command, and of another soak:\n%s", output)
	}
	if seeds[1] != seeds[0] || seeds[2] == seeds[0] {
		t.Errorf("the seeds are %q, want the same one twice and then a fresh one", seeds)
	}
	expectLines(t, output, "second ", "ran", "ran")
}

// TestSoakNamesExistingTestsFlagsAndVariables finds a renaming now, and not in the next soak.
func TestSoakNamesExistingTestsFlagsAndVariables(t *testing.T) {
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	output, passed := shell(t, `check() { echo "check $*"; }; run() { :; }
git() { command git -c safe.directory='*' -C '`+root+`' "$@"; }`, ".ci/soak")
	checks := linesAfter("check ", output)
	if !passed || len(checks) == 0 {
		t.Fatal(output)
	}

	for _, check := range checks {
		variables, rest, _ := strings.Cut(check, "./")
		words := strings.Fields(rest)
		var wanted []string
		for variable := range strings.FieldsSeq(variables) {
			name, _, _ := strings.Cut(variable, "=")
			wanted = append(wanted, `"`+name+`"`)
		}
		for test := range strings.SplitSeq(words[1], "|") {
			wanted = append(wanted, `func `+test+`\(`)
		}
		for _, word := range words[2:] {
			if name, isFlag := strings.CutPrefix(word, "-"); isFlag && name != "parallel" && name != "count" {
				wanted = append(wanted, `flag\.\w+\((&[\w.]+, )?"`+name+`"`)
			}
		}

		source := sourceOf(t, words[0])
		for _, expression := range wanted {
			if !regexp.MustCompile(expression).MatchString(source) {
				t.Errorf("check %s: the package has nothing like %s", check, expression)
			}
		}
	}
}

// TestSoakHasEachVariantWithRealBrokers prevents a test that neither CI nor the soak runs.
func TestSoakHasEachVariantWithRealBrokers(t *testing.T) {
	soak := read(t, "soak")
	selector := regexp.MustCompile(`(?:selection\(t, "|repetitions\(t, "|runs on demand; set )(YAKT_\w+)`)
	for _, match := range selector.FindAllStringSubmatch(sourceOf(t, "integration/apache"), -1) {
		if !strings.Contains(soak, " "+match[1]+"=") {
			t.Errorf("no part of .ci/soak sets %s", match[1])
		}
	}
}

// sourceOf returns the text of a package and its tests.
func sourceOf(t *testing.T, dir string) string {
	files, _ := filepath.Glob(filepath.Join("..", dir, "*.go")) // The pattern is valid.
	var text strings.Builder
	for _, file := range files {
		text.WriteString(read(t, file))
	}
	return text.String()
}
