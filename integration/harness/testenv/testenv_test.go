package testenv

import (
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestCallersSettingsDoNotReachATest(t *testing.T) {
	const childVariable = "YAKT_TEST_CHILD"
	if os.Getenv(childVariable) == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = []string{
			childVariable + "=1", "YAKT_SEED=7", "YAKT_SERVER=cluster.example:1", "KAFKA_HOME=/opt/kafka",
			"HTTP_PROXY=proxy.example:1", "no_proxy=mirror.example.com",
		}
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		return
	}

	for _, name := range []string{"YAKT_SERVER", "KAFKA_HOME"} {
		if _, isSet := os.LookupEnv(name); isSet {
			t.Errorf("%s is still set", name)
		}
	}
	if Seed() != 7 {
		t.Errorf("the seed is %d, want that of YAKT_SEED", Seed())
	}
	for host, wantsProxy := range map[string]bool{"198.19.7.1": false, "mirror.example.com": false, "packages.example.com": true} {
		proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "http", Host: host}})
		if err != nil || (proxy != nil) != wantsProxy {
			t.Errorf("%s has the proxy %v (%v); want one: %v", host, proxy, err, wantsProxy)
		}
	}
}

func TestPropertyTestsRepeatTheirCases(t *testing.T) {
	draw := func() (cases []int) {
		rapid.Check(t, func(t *rapid.T) { cases = append(cases, rapid.Int().Draw(t, "case")) })
		return cases
	}
	if first, second := draw(), draw(); !slices.Equal(first, second) {
		t.Errorf("two runs have drawn\n%v\n%v", first, second)
	}
}
