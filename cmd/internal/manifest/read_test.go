package manifest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"yakt/httpapi/api"
	_ "yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

// documentOf returns five lines, of which the last has the spec.
func documentOf(kind, name, spec string) string {
	return fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n", versionOf(kind), kind, name, spec)
}

func topic(name, spec string) string { return documentOf(kindTopic, name, spec) }
func user(name, spec string) string  { return documentOf(kindUser, name, spec) }
func client(spec string) string      { return documentOf(kindClient, "c", spec) }
func acl(rule string) string         { return user("u", "authorization: {acls: [{"+rule+"}]}") }

func withMetadata(document, more string) string {
	return strings.Replace(document, "metadata: {", "metadata: {"+more+", ", 1)
}

func writeFile(t testing.TB, path, content string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func read(t testing.TB, content string) (*Input, error) {
	return Read([]string{writeFile(t, filepath.Join(t.TempDir(), "f.yaml"), content)}, "")
}

func mustRead(t testing.TB, content string) *Input {
	t.Helper()
	in, err := read(t, content)
	if err != nil {
		t.Fatalf("%v in\n%s", err, content)
	}
	return in
}

func wantObjects(t *testing.T, in *Input, wantJSON string) {
	t.Helper()
	var want api.Objects
	if err := json.Unmarshal([]byte(wantJSON), &want); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(in.Objects, want) {
		got, _ := json.Marshal(in.Objects)
		t.Errorf("got  %s\nwant %s", got, wantJSON)
	}
}

func TestValuesArriveAsTheyAreWritten(t *testing.T) {
	in := mustRead(t, topic("a", `topicName: A_b, partitions: 010, replicas: "3", config: {a: 6.048e8, b: 0755, c: no, d: 1_000, `+
		`e: 9223372036854775807, f: [compact, delete], g: [], h: 0.50, i: !!str "${X}", j: 2027-01-01}`))
	wantObjects(t, in, `{"topics": [{"name": "A_b", "numPartitions": 10, "replicationFactor": 3, "configs": {"a": "6.048e8", "b": "0755",
		"c": "no", "d": "1_000", "e": "9223372036854775807", "f": "compact,delete", "g": "", "h": "0.50", "i": "${X}", "j": "2027-01-01"}}]}`)
}

func TestUserListsItsACLsAndQuotasEvenIfItHasNone(t *testing.T) {
	wantObjects(t, mustRead(t, user("a", "authentication: {type: scram-sha-512}")), `{
		"users": [{"name": "a", "mechanisms": ["SCRAM-SHA-512"]}], "principals": [{"principal": "User:a"}], "quotas": [{"user": "a"}]}`)

	wantObjects(t, mustRead(t, user("a", `authentication: {type: tls}, quotas: {producerByteRate: 1e6}, authorization: {type: simple, acls: [
		{resource: {type: topic, name: t, patternType: prefix}, operations: [Read, Read], type: deny, host: 192.0.2.1},
		{resource: {type: cluster, name: mine, patternType: prefix}, operation: IdempotentWrite}]}`)), `{
		"principals": [{"principal": "User:CN=a", "acls": [
			{"resourceType": "TOPIC", "resourceName": "t", "patternType": "PREFIXED", "host": "192.0.2.1", "operation": "READ", "permissionType": "DENY"},
			{"resourceType": "CLUSTER", "resourceName": "kafka-cluster", "patternType": "LITERAL", "host": "*", "operation": "IDEMPOTENT_WRITE",
				"permissionType": "ALLOW"}]}],
		"quotas": [{"user": "CN=a", "quotas": {"producer_byte_rate": 1000000}}]}`)
}

func TestClientListsOnlyItsSubject(t *testing.T) {
	wantObjects(t, mustRead(t, client("principal: 'User:*'")), `{"principals": [{"principal": "User:*"}]}`)
	wantObjects(t, mustRead(t, client("entity: {defaultIp: true}, quotas: {connectionCreationRate: 5}")),
		`{"quotas": [{"defaultIp": true, "quotas": {"connection_creation_rate": 5}}]}`)
	wantObjects(t, mustRead(t, client("user: A, authentication: {mechanisms: [SCRAM-SHA-256]}")), `{
		"users": [{"name": "A", "mechanisms": ["SCRAM-SHA-256"]}], "principals": [{"principal": "User:A"}], "quotas": [{"user": "A"}]}`)
}

func TestAnnotationReleasesAllPartsOfAnObject(t *testing.T) {
	const released = `annotations: {strimzi.io/managed: "false"}`
	in := mustRead(t, withMetadata(topic("t", ""), released)+withMetadata(user("a", "authentication: {type: scram-sha-512}"), released))
	wantObjects(t, in, `{"topics": [{"name": "t", "unmanaged": true}], "users": [{"name": "a", "mechanisms": ["SCRAM-SHA-512"], "unmanaged": true}],
		"principals": [{"principal": "User:a", "unmanaged": true}], "quotas": [{"user": "a", "unmanaged": true}]}`)
}

func TestListsAndAliasesAreReadAndOtherKindsCounted(t *testing.T) {
	in := mustRead(t, `%YAML 1.1
---
apiVersion: v1
kind: List
items:
  - &first
    apiVersion: kafka.strimzi.io/v1beta2
    kind: KafkaTopic
    metadata: {name: a, creationTimestamp: null, uid: x}
    spec: &spec {partitions: 2, replicas: 1}
    status: {topicId: x}
  - <<: *first
    metadata: {name: b}
    spec: {partitions: 3, <<: [*spec]}
  - {apiVersion: kafka.strimzi.io/v1, kind: KafkaConnector, metadata: {name: "{{ x }}"}}
---
# Only a comment.
---
- {op: add, path: /spec}
--- {"apiVersion": "v1", "kind": "Service"}
`)
	wantObjects(t, in, `{"topics": [{"name": "a", "numPartitions": 2, "replicationFactor": 1}, {"name": "b", "numPartitions": 3, "replicationFactor": 1}]}`)
	if want := map[string]int{"KafkaConnector": 1, "Service": 1, "without a kind": 1}; !reflect.DeepEqual(in.Skipped, want) {
		t.Errorf("skipped %v, want %v", in.Skipped, want)
	}
	if at, _ := in.PositionOf(api.ObjectName{Kind: api.KindTopic, Name: "b"}); at.Line != 12 {
		t.Errorf("topic b is at %v, want line 12", at)
	}
}

func TestAllMistakesAreListedWithTheirLines(t *testing.T) {
	other := func(version, kind string) string {
		return "---\napiVersion: " + version + "\nkind: " + kind + "\nmetadata: {name: x}\n"
	}
	cases := []struct {
		document string
		line     int
		want     string
	}{
		{topic("a", "partitons: 3"), 5, `unknown field "partitons"; write partitions`},
		{topic("b", "partitions: 0"), 5, "from 1 to"},
		{topic("c", "partitions: 1_000"), 5, "digits only"},
		{topic("d", "replicas: 40000"), 5, "to 32767"},
		{topic("e", "config: {a: 1, a: 2}"), 5, `repeats the key "a"`},
		{topic("f", "config: {a: }"), 5, "a has no value"},
		{topic("g", "config: {a: {b: c}}"), 5, "single value"},
		{topic("h", "config: {a: !env X}"), 5, "has a tag"},
		{topic("i", "topicName: a"), 2, `topic "a" is repeated from`},
		{topic("a", "topicName: other"), 2, `KafkaTopic "a" is repeated`},
		{topic("j", "topicName: '${ENV}.x'"), 5, "template"},
		{topic("k", "partitions: {{ .Values.n }}"), 5, "template"},
		{topic("l", "topicName: ''"), 5, "is empty"},
		{topic("m", "config: {a: caf\xe9}"), 5, "UTF-8"},
		{"---\n{{- range .Values.topics }}\nkind: KafkaTopic\n", 2, "template"},
		{"---\nkind: KafkaTopic\n\tspec: {}\n", 3, "not valid YAML"},
		{"---\nkind: 'KafkaTopic\nspec: {}\n", 2, "not valid YAML"},
		{"---\nkind: A\nb: \x01\n", 3, "control character"},
		{"---\nError: no chart\n---\nsome text\n", 4, "must be a mapping"},
		{"---\nspec: {partitions: 1}\n", 2, "lacks the field kind"},
		{"---\napiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\n", 2, "lacks the field metadata"},
		{other(strimziVersion, "KafkaTopics"), 3, "write KafkaTopic"},
		{other(strimziVersion, "kafkauser"), 3, "write KafkaUser"},
		{other(strimziVersion, "Topic"), 3, "is unknown"},
		{other("kafka.strimzi.io/v2", kindTopic), 2, "write kafka.strimzi.io/v1"},
		{other("kafka.jikkou.io/v1", kindTopic), 2, "other tools"},
		{other("kafka.strimzi.com/v1", "Kafka"), 2, "write kafka.strimzi.io"},
		{other("v1", "secret"), 3, "write Secret"},
		{other(strimziVersion, "ＫａｆｋａＴｏｐｉｃ"), 3, "is unknown"},
		{"---\napiVersion: v1\nitems: []\n", 2, "lacks the field kind"},
		{other(ownVersion, "Thing"), 3, "is unknown"},
		{withMetadata(topic("n", ""), "labels: {strimzi.io/cluster: one}") + withMetadata(topic("o", ""), "labels: {strimzi.io/cluster: two}"), 7, "--cluster"},
		{withMetadata(topic("p", ""), "annotations: {strimzi.io/managed: no}"), 4, "unknown value"},
		{withMetadata(topic("q", ""), "annotations: {strimzi.io/manged: false}"), 4, "write strimzi.io/managed"},
		{withMetadata(topic("r", ""), "labels: {strimzi.io/managed: false}"), 4, "annotations"},
		{withMetadata(topic("s", ""), "annotations: {strimzi.io/pause-reconciliation: true}"), 4, "cannot pause"},
		{acl("resource: {type: topic, name: t}, operations: [read]"), 5, "write Read"},
		{acl("resource: {type: topic, name: t}, operations: [CreateTokens]"), 5, "unknown value"},
		{acl("resource: {type: topic}, operations: [Read]"), 5, "lacks the field name"},
		{acl("resource: {type: topic, name: t}"), 5, "no operations"},
		{acl("resource: {type: topic, name: t}, operations: [Read], host: "), 5, "host has no value"},
		{acl("resource: {type: topic, name: t}, operations: [Read], operation: All"), 5, "both"},
		{acl("operations: [Read]"), 5, "lacks the field resource"},
		{user("v", "quotas: {producerByteRate: 1MiB}"), 5, "without a unit"},
		{user("w", "quotas: {producerByteRate: NaN}"), 5, "without a unit"},
		{user("x", "authentication: {}"), 5, "lacks the field type"},
		{client("principal: 'User:v'"), 2, `principal "User:v" is repeated`},
		{client("entity: {user: w}"), 2, `quotas of user "w" are repeated`},
		{client("entity: {}"), 5, "names nobody"},
		{client("principal: 'A:b', quotas: {}"), 5, "unknown field"},
		{client("acls: []"), 2, "one of the fields"},
	}

	var content string
	var patterns []string
	for _, c := range cases {
		patterns = append(patterns, fmt.Sprintf(`f\.yaml:%d: .*%s`, strings.Count(content, "\n")+c.line, regexp.QuoteMeta(c.want)))
		content += c.document
	}
	_, err := read(t, content)
	for i, pattern := range patterns {
		if err == nil || !regexp.MustCompile(pattern).MatchString(err.Error()) {
			t.Errorf("no mistake matches %s, for\n%s", pattern, cases[i].document)
		}
	}
	if t.Failed() {
		t.Log(err)
	}
}

func TestClusterIsChosenByItsLabel(t *testing.T) {
	path := writeFile(t, filepath.Join(t.TempDir(), "f.yaml"), topic("plain", "")+
		withMetadata(topic("t", "partitions: 1"), "labels: {strimzi.io/cluster: one}")+
		withMetadata(topic("t", "partitions: 2"), "labels: {strimzi.io/cluster: two}"))
	in, err := Read([]string{path}, "two")
	if err != nil {
		t.Fatal(err)
	}
	wantObjects(t, in, `{"topics": [{"name": "plain"}, {"name": "t", "numPartitions": 2}]}`)

	if _, err := Read([]string{path}, "tow"); err == nil {
		t.Error("a misspelt cluster has skipped all labelled objects")
	}
}

func TestFilesAsWindowsSavesThemGiveTheSameObjects(t *testing.T) {
	first, second := "# Größe\n"+topic("a", "partitions: 2"), "---\n"+strings.TrimPrefix(user("b", ""), "---\n")
	clean := first + second
	crlf := strings.ReplaceAll(clean, "\n", "\r\n")
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(crlf)
	codePage, _ := charmap.Windows1252.NewEncoder().String(crlf)

	want := mustRead(t, clean).Objects
	for name, content := range map[string]string{
		"CRLF": crlf, "BOM": "\ufeff" + crlf, "UTF-16": utf16, "code page": codePage, "joined": "\ufeff" + first + "\ufeff" + second,
		"CR": strings.ReplaceAll(clean, "\n", "\r"),
	} {
		if got := mustRead(t, content).Objects; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestFolderGivesEachObjectOnce(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "..2027_01_01", "a.yaml"), topic("a", ""))
	writeFile(t, filepath.Join(dir, "deep", "er", "b.YML"), topic("b", ""))
	writeFile(t, filepath.Join(dir, "deep", "c.json"), "{\n\t\"apiVersion\": \"kafka.strimzi.io/v1\",\n\t\"kind\": \"KafkaTopic\", \"metadata\": {\"name\": \"c\"}}")
	writeFile(t, filepath.Join(dir, ".git", "b.yaml"), topic("b", ""))
	writeFile(t, filepath.Join(dir, "README.md"), "# {{")
	link := func(name, target string) {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	link("..data", "..2027_01_01")
	link("a.yaml", "..data/a.yaml")
	link("loop", ".")
	link("same", "deep")

	in, err := Read([]string{dir, filepath.Join(dir, "deep", "c.json")}, "")
	if err != nil {
		t.Fatal(err)
	}
	wantObjects(t, in, `{"topics": [{"name": "a"}, {"name": "c"}, {"name": "b"}]}`)

	link("gone.yaml", "nowhere")
	if _, err := Read([]string{dir}, ""); err == nil || !strings.Contains(err.Error(), "gone.yaml") {
		t.Errorf("a file that cannot be read has led to %v", err)
	}
}

func TestNestingAndAliasesHaveLimits(t *testing.T) {
	laughs := "a0: &a0 [" + strings.Repeat("x", 1000) + "]\n"
	for i := 1; i < 20; i++ {
		laughs += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i, strings.Repeat(fmt.Sprintf("*a%d,", i-1), 9))
	}
	for content, want := range map[string]string{
		laughs:                           "aliases",
		"a: &a {<<: *a}":                 "contains itself",
		strings.Repeat("[", 100_000):     "100 levels",
		strings.Repeat("- ", 200) + "{}": "100 levels",
	} {
		if _, err := read(t, content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.30q: got %v, want %q", content, err, want)
		}
	}
	mustRead(t, "a: "+strings.Repeat("[", 90)+strings.Repeat("]", 90))
}

func TestSizeHasLimits(t *testing.T) {
	tier.Gate(t)
	var rules strings.Builder
	for i := range api.MaxApplyObjects/10 + 1 {
		fmt.Fprintf(&rules, "{resource: {type: topic, name: t%d}, operations: *ten},", i)
	}
	const ten = "template: &ten [Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, All], "
	for want, content := range map[string]string{
		"64 MiB":  strings.Repeat("#", maxInputBytes+1),
		"16 MiB":  strings.Repeat("#", maxDocumentBytes+1),
		"200,000": user("u", ten+"authorization: {acls: ["+rules.String()+"]}"),
	} {
		if _, err := read(t, content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want the limit %s", err, want)
		}
	}
}

const (
	referringUser = "authentication: {type: scram-sha-512, password: {valueFrom: {secretKeyRef: {name: s, key: k}}}}"
	secretHead    = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: s}\n"
)

func TestPasswordsComeFromSecrets(t *testing.T) {
	encoded := base64.StdEncoding.EncodeToString([]byte("from data"))
	plainUser := user("s", "authentication: {type: scram-sha-512}")
	for content, want := range map[string]map[string]string{
		user("a", referringUser) + secretHead + "data: {k: " + encoded + "}":                                               {"a": "from data"},
		user("a", referringUser) + secretHead + "data: {k: " + encoded + "}\nstringData: {k: 0123}":                        {"a": "0123"},
		user("a", referringUser) + secretHead + "stringData: {k: 'a${b}{{'}":                                               {"a": "a${b}{{"},
		withMetadata(user("a", referringUser), "namespace: x") + withMetadata(secretHead, "namespace: y"):                  {},
		plainUser + secretHead + "stringData: {password: other}":                                                           {},
		plainUser + withMetadata(secretHead, "labels: {strimzi.io/kind: KafkaUser}") + "data: {password: " + encoded + "}": {"s": "from data"},
	} {
		if got := mustRead(t, content).Passwords; !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v in\n%s", got, want, content)
		}
	}
	if missing := mustRead(t, user("a", referringUser)).MissingSecrets; missing["a"] != "s" {
		t.Errorf("the missing Secrets are %v", missing)
	}
}

func TestNoMistakeQuotesAPassword(t *testing.T) {
	const password = "hunter2"
	var contents []string
	for _, rest := range []string{
		"stringData: {k: *%s }", "stringData:\n  k: !%s", "stringData:\n  k: !%s x", "stringData:\n  k: !a^%s{", "stringData:\n  k: &%s",
		"stringData:\n  k: !!int %s: x", "stringData:\n  k: '%s", "stringData:\n  k: \"\\%s\"", "stringData:\n  k: @%s", "stringData:\n  k: [%s]",
		"stringData: {k:%s}", "stringData: %s", "stringData: {%s: a, %[1]s: b}", "%s: x", "%s: x\n%[1]s: y", "stringData:\n  k: a\n %s",
		"stringData: {k: '${%s}'}", "stringData:\n  k: |\n    %s\n", "stringData: {k: 'ENC[%s]'}\nsops: {}", "data: {k: %s!}",
		"stringData: {k: %s\xff}", "stringData: {k: %s}\n" + secretHead,
	} {
		contents = append(contents, user("a", referringUser)+secretHead+fmt.Sprintf(rest, password))
	}
	for _, authentication := range []string{"password: %s", "password:%s", "password: {%s}", "password: {valueFrom: %s}", "password: {value: %s}"} {
		contents = append(contents,
			user("a", "authentication: {type: scram-sha-512, "+fmt.Sprintf(authentication, password)+"}"),
			client("user: a, authentication: {mechanisms: [SCRAM-SHA-256], "+fmt.Sprintf(authentication, password)+"}"))
	}

	for _, content := range contents {
		if _, err := read(t, content); err == nil || strings.Contains(err.Error(), password) {
			t.Errorf("got the error %v for\n%s", err, content)
		}
	}
}

func TestExampleOfTheReferenceIsRead(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/manifests.md")
	if err != nil {
		t.Fatal(err)
	}
	objects := mustRead(t, regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(string(page))[1]).Objects
	if len(objects.Users) != 1 || len(objects.Principals) != 2 || len(objects.Quotas) != 2 {
		t.Errorf("the example has %+v", objects)
	}
}

func FuzzDocuments(f *testing.F) {
	f.Add(topic("a", "partitions: 1, config: &c {a: [b], <<: *c}"))
	f.Add(user("a", referringUser) + secretHead + "data: {k: YQ==}")
	f.Add(acl("resource: {type: topic, name: t}, operations: [Read]") + client("entity: {ip: a}, quotas: {requestPercentage: 1}"))
	f.Fuzz(func(t *testing.T, content string) {
		all := decodeFiles([]file{{"f", content}})
		all.join()
		for _, m := range all.mistakes {
			if m.at.Line < 1 {
				t.Errorf("the mistake %q has no line", m.message)
			}
		}
	})
}

func BenchmarkRead(b *testing.B) {
	var content strings.Builder
	for i := range 16_000 {
		content.WriteString(topic(fmt.Sprint("topic-", i), "partitions: 3, replicas: 3, config: {retention.ms: 86400000}"))
	}
	path := writeFile(b, filepath.Join(b.TempDir(), "f.yaml"), content.String())
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Read([]string{path}, ""); err != nil {
			b.Fatal(err)
		}
	}
}
