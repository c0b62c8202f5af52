package source

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"yakt/wire/sasl"
)

const (
	plainModule  = "org.apache.kafka.common.security.plain.PlainLoginModule"
	bearerModule = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
	plainServer  = "listener.security.protocol.map=Controller:SASL_SSL\nsasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512\n"
	bearerServer = "listener.security.protocol.map=CONTROLLER:SASL_SSL\nsasl.enabled.mechanisms=OAUTHBEARER\n" +
		"sasl.oauthbearer.jwks.endpoint.url="
	ownUsers = "sasl.jaas.config=" + plainModule + ` required user_own="x";`
	jaasFile = "KafkaServer { " + plainModule + ` required user_all="${pw}${/}${{x}}"; };` + "\n" +
		"second.KafkaServer { " + plainModule + ` required user_second="ä"; };` + "\n" +
		"KafkaClient { " + plainModule + ` required user_client="c"; };`
)

func opts(options ...string) []string {
	return []string{"KAFKA_OPTS=-Xmx1g\t" + strings.Join(options, "\n")}
}

func TestJAASFileFillsWhatThePropertiesLack(t *testing.T) {
	path := write(t, t.TempDir(), "jaas.conf", strings.ReplaceAll(jaasFile, "${/}", "/"))
	const first, second = "listener.name.controller.plain.", "listener.name.second.plain."
	for _, c := range []struct {
		content string
		in      Input
		want    map[string]string // by the prefix of sasl.jaas.config
	}{
		{plainServer, Input{}, map[string]string{first: "map[all:p/${{x}}] in line 1"}},
		{
			plainServer + "controller.listener.names=CONTROLLER,SECOND,THIRD\n" +
				"listener.security.protocol.map=CONTROLLER:SASL_SSL,SECOND:SASL_PLAINTEXT,THIRD:SSL\n" + first + ownUsers,
			Input{}, map[string]string{first: "map[own:x] in line 5", second: "map[second:ä] in line 2"},
		},
		{
			plainServer + "listener.security.protocol.map=SECOND:SASL_SSL", Input{Listener: "SECOND"},
			map[string]string{second: "map[second:ä] in line 2"},
		},
		{plainServer + ownUsers, Input{}, map[string]string{"": "map[own:x] in line 3"}},
		{
			plainServer + "sasl.jaas.config=" + plainModule + " required username=tool;", Input{},
			map[string]string{"": "map[] in line 3", first: "map[all:p/${{x}}] in line 1"},
		},
		{"security.protocol=sasl_ssl\nsasl.mechanism=PLAIN", Input{Client: true},
			map[string]string{"": "map[client:c] in line 3"}},
	} {
		for _, location := range []string{path, "=" + path, "file:" + path} {
			c.in.Environ = opts("-Dpw=p", "-D"+jaasFileProperty+"="+location)
			l, err := read(t, c.content, c.in)
			got := map[string]string{}
			for _, v := range l.Values() {
				if prefix, ok := strings.CutSuffix(v.Key, jaasKey); ok && v.Secret == (v.Origin.Kind == JAASFile) {
					users, _ := sasl.Users(v.Text)
					got[prefix] = fmt.Sprint(users, " in line ", v.Origin.Line)
				}
			}
			if err != nil || !maps.Equal(got, c.want) {
				t.Errorf("%s\ngot %q, %v", c.content, got, err)
			}
		}
	}
}

func TestUnusableJAASFileIsExplained(t *testing.T) {
	dir := t.TempDir()
	for want, options := range map[string]string{
		"open ":                               dir + "/missing",
		"line 1: the semicolon":               write(t, dir, "a", "KafkaServer { "+plainModule+` required a="hunter2" };`),
		"there is no section":                 write(t, dir, "b", "Client {};"),
		"system property that is not":         write(t, dir, "c", strings.ReplaceAll(jaasFile, "${pw}", "${hunter}")),
		"remove it from":                      write(t, dir, "d", jaasFile) + " -D" + disallowedModulesProperty + "=a," + plainModule,
		"add it to " + allowedModulesProperty: write(t, dir, "e", jaasFile) + " -D" + allowedModulesProperty + "=" + bearerModule,
	} {
		_, err := read(t, plainServer, Input{Environ: opts("-Dpw=hunter2", "-D"+jaasFileProperty+"="+options)})
		says(t, fmt.Sprint(err), want)
	}
}

func TestOptionsOfAnotherProgramChangeNoNode(t *testing.T) {
	environ := opts("-D"+jaasFileProperty+"=/missing", "-D"+allowedModulesProperty+"=none", "-D"+allowedURLsProperty+"=https://other")
	for content, refusal := range map[string]string{
		"node.id=1":                     "",
		plainServer + ownUsers:          "PlainLoginModule is not allowed",
		bearerServer + "https://issuer": "the URL is not allowed",
	} {
		alone, _ := read(t, content, Input{})
		l, err := read(t, content, Input{Environ: environ})
		if err != nil || !maps.Equal(texts(l), texts(alone)) {
			t.Errorf("%s\ngot %q, %v", content, texts(l), err)
		}
		says(t, fmt.Sprint(l.Warnings), refusal)
		_, err = read(t, content, Input{Environ: environ, Variables: true})
		if says(t, fmt.Sprint(err), refusal); refusal == "" && err != nil {
			t.Error(err)
		}
	}
}

func TestSystemPropertyAllowsAFileOfKeys(t *testing.T) {
	in := Input{Environ: opts("-D" + allowedURLsProperty + "=https://issuer,file:/keys")}
	for content, want := range map[string]string{
		"file:/keys":  "https://issuer,file:/keys",
		"file:/other": "",
		"file:/keys\n" + allowedURLsProperty + "=own": "own",
	} {
		if l, err := read(t, bearerServer+content, in); err != nil || l.text(allowedURLsProperty) != want {
			t.Errorf("%s: got %q, %v", content, l.text(allowedURLsProperty), err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(plainServer+"a=${env:A}${env:B}", "${env:A}", "-D"+allowedURLsProperty+"=a")
	f.Add("config.providers.env.param.allowlist.pattern=(?!B).*\na=${env:A}", `x\`, "")
	f.Fuzz(func(t *testing.T, content, value, options string) {
		if strings.Contains(options, jaasFileProperty) || strings.Contains(content+value, "ConfigProvider") {
			return // This input would open files.
		}
		environ := []string{"A=" + value, "KAFKA_A=" + value, "KAFKA_OPTS=" + options}
		const env = "config.providers=env\nconfig.providers.env.class=" + providerPackage + "EnvVarConfigProvider\n"
		l, err := read(t, env+content, Input{Environ: environ, Variables: true})
		if masked := l.Mask(err); (masked == nil) != (err == nil) {
			t.Fatalf("%v became %v", err, masked)
		}
	})
}
