package main

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

func TestListedTestsMustRunAndPass(t *testing.T) {
	const pkg = module + "/long"
	passed := event{Action: "pass", Package: pkg, Test: "TestA"}
	skipped := func(name, why string) []event {
		return []event{
			{Action: "output", Package: pkg, Test: name, Output: why + "\n"},
			{Action: "skip", Package: pkg, Test: name},
		}
	}
	for name, c := range map[string]struct {
		events []event
		want   string // in the error
	}{
		"passed":              {[]event{passed}, ""},
		"vanished":            {[]event{{Action: "pass", Package: pkg}}, "TestA of yakt/long did not run"},
		"in another package":  {[]event{{Action: "pass", Package: module, Test: "TestA"}}, "did not run"},
		"skipped":             {skipped("TestA", "no Java"), "TestA was skipped: no Java"},
		"subtest skipped":     {append(skipped("TestA/b", "no Java"), passed), "TestA/b was skipped"},
		"skipped with reason": {skipped("TestA", tier.LacksPrefix+"root"), ""},
		"other test skipped":  {append(skipped("TestB", "no Java"), passed), ""},
		"other test failed":   {[]event{passed, {Action: "fail", Package: pkg, Test: "TestB"}}, "TestB"},
		"package failed":      {[]event{passed, {Action: "fail", Package: pkg}}, "yakt/long failed"},
	} {
		var events bytes.Buffer
		for _, e := range c.events {
			if err := json.NewEncoder(&events).Encode(e); err != nil {
				t.Fatal(err)
			}
		}
		err := printReport(&events, io.Discard, "long\tTestA\n")
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestWhatIsLeftOutIsPrinted(t *testing.T) {
	const pkg = module + "/long"
	var events, out bytes.Buffer
	for _, e := range []event{
		{Action: "pass", Package: pkg, Test: "TestA"},
		{Action: "output", Package: pkg, Test: "TestB", Output: "    b_test.go:9: " + tier.LacksPrefix + "root\n"},
		{Action: "skip", Package: pkg, Test: "TestB"},
	} {
		if err := json.NewEncoder(&events).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := printReport(&events, &out, "long\tTestA\nlong\tTestB\n"); err != nil {
		t.Fatal(err)
	}
	if want := "left out: TestB: this machine lacks root\n"; !strings.Contains(out.String(), want) {
		t.Errorf("the report lacks %q:\n%s", want, &out)
	}
}
