package node_test

// This file checks that every setting has an effect. It changes each setting of the reference page in turn, and compares
// the configs that the node hands to other packages. The tests of those packages show what the configs do there.

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/controller"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// readElsewhere has the settings that change no config, each with the code that reads it.
var readElsewhere = map[string]string{
	"process.roles":                    "it has only one valid value",
	"--log-level":                      "cmd/yakt creates the logger before the node",
	"yakt.log.format":                  "cmd/yakt creates the logger before the node",
	"--allow-less-security":            "checkProtection reads it, on a directory with data",
	"delete.topic.enable":              "package plan reads it from Properties",
	"remote.log.storage.system.enable": "package plan reads it from Properties",
	"yakt.extra.topic.configs":         "package configs reads it from Properties",
	"yakt.extra.group.configs":         "package configs reads it from Properties",
}

// decideTheStart has the settings whose example makes the node start, or refuse to.
var decideTheStart = []string{
	"yakt.broker.client.allow.unverified",
	"ssl.keystore.type", "ssl.truststore.type", "ssl.keystore.password", "ssl.truststore.password",
	"sasl.oauthbearer.allow.unverified.issuer", "sasl.oauthbearer.allow.unverified.audience",
	"org.apache.kafka.sasl.oauthbearer.allowed.urls",
}

// The usual reasons in leftUnset.
const (
	onlyForTests = "only tests and the simulator replace the default"
	noSetting    = "the package's default applies, and no setting changes it"
)

// leftUnset has the fields of configs that the node never sets, each with the reason.
var leftUnset = map[string]string{
	"controller.Config.Clock":     onlyForTests,
	"controller.Config.Rand":      onlyForTests,
	"controller.Config.MaxBatch":  onlyForTests,
	"controller.Config.Scheduler": onlyForTests,
	"controller.Config.Waiting":   "persistWaitingBrokers reads it from a file that a new directory lacks",

	"plan.Settings.ClusterID":     "the controller takes it from the log",
	"plan.Settings.ControllerIDs": "the controller takes them from the voters",
	"plan.Settings.StepRecords":   onlyForTests,

	"raftlog.Config.FS":           onlyForTests,
	"raftlog.Config.MinFreeBytes": noSetting,
	"raftlog.Config.DiskInterval": noSetting,

	"httpapi.Config.ClusterID":      "attachLog sets it once the log is open",
	"httpapi.Config.Shadow":         "a node is no shadow",
	"httpapi.Config.MaxBodiesBytes": noSetting,
	"httpapi.Config.HeaderTimeout":  noSetting,
	"httpapi.Config.BodyTimeout":    noSetting,
	"httpapi.Config.CommitTimeout":  noSetting,
	"httpapi.Config.WriteTimeout":   noSetting,

	"wire.Config.MaxInFlight":     noSetting,
	"wire.Config.MaxReceiveBytes": noSetting,
	"wire.Config.MaxPendingBytes": noSetting,
	"wire.Config.MaxUnreadBytes":  noSetting,
	"wire.Config.FrameTimeout":    noSetting,
	"wire.Config.WriteTimeout":    noSetting,
	"wire.Limits.Connections":     "only a dynamic config sets it; wire.Config has the value of the file",
}

// An example is a value of a setting that is not its default.
type example struct {
	value string
	// needs has the properties and flags without which the setting has no effect, one on each line.
	needs string
}

// examples returns an example for each setting whose type and default do not suggest one, or that needs other settings.
func examples(t *testing.T) map[string]example {
	dir := t.TempDir()
	inline := func(path string) string { return strings.ReplaceAll(readFile(t, path), "\n", `\n`) }

	ca := harness.NewCA(t)
	ownPEM, caPEM := ca.Issue(t, "controller"), filepath.Join(ca.Dir, "ca.pem")
	keyEnd := strings.Index(inline(ownPEM), "-----BEGIN CERTIFICATE")
	key, chain := inline(ownPEM)[:keyEnd], inline(ownPEM)[keyEnd:]
	issuer := httptest.NewServer(http.NotFoundHandler()) // Only a login would fetch its keys.
	t.Cleanup(issuer.Close)
	keysURL, otherKeysURL := issuer.URL+"/keys", issuer.URL+"/other"

	const (
		others     = "controller.quorum.bootstrap.servers=127.0.0.1:5020\n"
		acls       = cmdtest.WithAuthorizer
		tlsPort    = "listener.security.protocol.map=CONTROLLER:SSL\nssl.keystore.type=PEM\nssl.truststore.type=PEM\n"
		saslPort   = "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\n"
		scram      = saslPort + "sasl.enabled.mechanisms=SCRAM-SHA-512\n"
		plainUsers = `org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b"`
		plain      = saslPort + "sasl.enabled.mechanisms=PLAIN\nsasl.jaas.config=" + plainUsers + ";\n"
		toBrokers  = "yakt.broker.client.listener.name=INTERNAL\n"
	)
	plainClient := filepath.Join(dir, "client.properties")
	login := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" + plainUsers + ";"
	if err := os.WriteFile(plainClient, []byte(login), 0o600); err != nil {
		t.Fatal(err)
	}

	tls := tlsPort + "ssl.keystore.location=" + ownPEM + "\n"
	mutualTLS := tls + "ssl.truststore.location=" + caPEM + "\nssl.client.auth=required\n"
	inlineTLS := tlsPort + "ssl.keystore.key=" + key + "\nssl.keystore.certificate.chain=" + chain + "\n"
	oauth := saslPort + "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=" + keysURL + "\n" +
		"org.apache.kafka.sasl.oauthbearer.allowed.urls=" + keysURL + "," + otherKeysURL + "\n"
	anyAudience := oauth + "sasl.oauthbearer.expected.issuer=one\n"
	anyIssuer := oauth + "sasl.oauthbearer.expected.audience=one\n"
	oauth = anyAudience + anyIssuer

	return map[string]example{
		"broker.id":        {value: "7"},
		"--data-dir":       {value: filepath.Join(dir, "data")},
		"metadata.log.dir": {value: filepath.Join(dir, "data")},
		"log.dirs":         {value: filepath.Join(dir, "data")},
		"log.dir":          {value: filepath.Join(dir, "data")},

		"--addr":                           {value: "127.0.0.1:5011"},
		"--advertise":                      {value: "127.0.0.1:5011"},
		"--listener-name":                  {value: "OTHER"},
		"controller.listener.names":        {value: "OTHER"},
		"listeners":                        {value: "CONTROLLER://127.0.0.1:5011"},
		"advertised.listeners":             {value: "CONTROLLER://127.0.0.1:5011"},
		"listener.security.protocol.map":   {"CONTROLLER:PLAINTEXT", scram},
		"--http":                           {value: "read"},
		"yakt.http.host.names":             {value: "yakt.example"},
		"yakt.health.address":              {value: "127.0.0.1:0"},
		"--list-controller":                {value: "true"},
		"yakt.list.controller.networks":    {value: "10.1.0.0/16"},
		"yakt.client.listener.names":       {value: "EXTERNAL"},
		"max.connections":                  {value: "5"}, // A higher value may exceed the limit of open files.
		"max.connections.per.ip.overrides": {value: "127.0.0.1:5"},

		"--peers":                             {value: "2/127.0.0.1:5020"},
		"--wait":                              {"true", "--peers=2/127.0.0.1:5020"},
		"controller.quorum.voters":            {value: "1@127.0.0.1:5010,2@127.0.0.1:5020"},
		"controller.quorum.bootstrap.servers": {value: "127.0.0.1:5020"},
		"controller.quorum.auto.join.enable":  {"false", others},
		"--cluster-id":                        {value: cmdtest.SomeClusterID},
		"--metadata-version":                  {value: "3.9-IV0"},
		"--feature":                           {value: "group.version=0"},
		"--add-scram":                         {value: "SCRAM-SHA-256=[name=alice,password=secret]"},

		"--dummy-catch-up":                    {value: "1s"},
		"yakt.broker.client.listener.name":    {value: "INTERNAL"},
		"yakt.broker.ignored.listener.names":  {value: "EXTERNAL"},
		"yakt.broker.client.config":           {plainClient, toBrokers + "yakt.broker.client.allow.unverified=true"},
		"yakt.broker.client.allow.unverified": {"true", toBrokers + "yakt.broker.client.config=" + plainClient},

		"authorizer.class.name":          {"org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"},
		"super.users":                    {"User:ANONYMOUS;User:admin", acls},
		"allow.everyone.if.no.acl.found": {"true", acls},
		"yakt.controller.principals":     {"User:other", mutualTLS},
		"yakt.accept.plaintext":          {"true", tls},
		"delegation.token.secret.key":    {value: "secret"},

		"ssl.keystore.type":                     {"JKS", tls},
		"ssl.keystore.location":                 {ca.Issue(t, "other"), tls},
		"ssl.keystore.password":                 {"secret", tls},
		"ssl.key.password":                      {"secret", tls},
		"ssl.keystore.key":                      {key + `\n` + key, inlineTLS},
		"ssl.keystore.certificate.chain":        {chain + inline(caPEM), inlineTLS},
		"ssl.truststore.type":                   {"JKS", mutualTLS},
		"ssl.truststore.location":               {caPEM, tls},
		"ssl.truststore.password":               {"secret", mutualTLS},
		"ssl.truststore.certificates":           {inline(caPEM), tls},
		"ssl.client.auth":                       {"requested", mutualTLS},
		"ssl.principal.mapping.rules":           {"RULE:^CN=([^,]+).*$/$1/", mutualTLS},
		"ssl.enabled.protocols":                 {"TLSv1.3", tls},
		"ssl.cipher.suites":                     {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", tls},
		"ssl.endpoint.identification.algorithm": {"", tls},
		"ssl.allow.dn.changes":                  {"true", tls},
		"ssl.allow.san.changes":                 {"true", tls},

		"sasl.enabled.mechanisms":                             {"SCRAM-SHA-256", scram},
		"sasl.jaas.config":                                    {plainUsers + ` user_c="d";`, plain},
		"sasl.mechanism.controller.protocol":                  {"PLAIN", plain},
		"connections.max.reauth.ms":                           {"60000", scram},
		"sasl.oauthbearer.jwks.endpoint.url":                  {otherKeysURL, oauth},
		"sasl.oauthbearer.expected.issuer":                    {"other", oauth},
		"sasl.oauthbearer.expected.audience":                  {"other", oauth},
		"sasl.oauthbearer.allow.unverified.issuer":            {"true", anyIssuer},
		"sasl.oauthbearer.allow.unverified.audience":          {"true", anyAudience},
		"sasl.oauthbearer.sub.claim.name":                     {"name", oauth},
		"sasl.oauthbearer.clock.skew.seconds":                 {"31", oauth},
		"sasl.oauthbearer.jwks.endpoint.refresh.ms":           {"60000", oauth},
		"sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": {"60000", oauth},
		"org.apache.kafka.sasl.oauthbearer.allowed.urls":      {otherKeysURL, oauth},
	}
}

func TestEverySettingHasAnEffect(t *testing.T) {
	tier.Gate(t)
	chosen := examples(t)
	o := &observer{t: t, dataDir: t.TempDir(), isSet: map[string]bool{}, baselines: map[string]*baseline{}}

	var names []string
	for _, setting := range settingsOfReferencePage(t) {
		names = append(names, setting.name)
		if readElsewhere[setting.name] != "" {
			continue
		}

		change, isChosen := chosen[setting.name]
		if !isChosen {
			change.value = setting.otherValue()
		}
		if !isChosen && change.value == "" {
			t.Errorf("%s needs a value in examples", setting.name)
			continue
		}
		o.expectEffect(setting.name, change)
	}
	for name := range readElsewhere {
		if !slices.Contains(names, name) {
			t.Errorf("readElsewhere has %s, which is no setting", name)
		}
	}

	for _, field := range slices.Sorted(maps.Keys(o.isSet)) {
		if !o.isSet[field] && leftUnset[field] == "" {
			t.Errorf("the node never sets %s; set it, or give the reason in leftUnset", field)
		}
	}
	for field := range leftUnset {
		if isSet, exists := o.isSet[field]; isSet || !exists {
			t.Errorf("%s is set or gone; remove it from leftUnset", field)
		}
	}
}

// An observer assembles nodes with various settings.
type observer struct {
	t       *testing.T
	dataDir string
	// isSet says for each exported field of a config whether any of the nodes has set it.
	isSet map[string]bool
	// baselines is a cache, by the lines of the settings.
	baselines map[string]*baseline
}

// expectEffect compares a node that has an example with one that has only what the example needs.
func (o *observer) expectEffect(name string, change example) {
	base := o.baseline(change.needs)
	after, err := o.observe(change.needs + "\n" + name + "=" + change.value)

	if slices.Contains(decideTheStart, name) {
		if (base.err == nil) == (err == nil) {
			o.t.Errorf("%s does not decide whether the node starts: without it %v, with it %v", name, base.err, err)
		}
		return
	}
	if err := errors.Join(base.err, err); err != nil {
		o.t.Errorf("the example for %s is refused: %v", name, err)
		return
	}

	isRandom := func(path string) bool { return slices.Contains(base.random, path) }
	if changed := slices.DeleteFunc(after.differences(base.observation), isRandom); len(changed) == 0 {
		o.t.Errorf("%s=%s changes no config; pass it on, or add it to readElsewhere", name, change.value)
	}
}

// A baseline is a node without the example.
type baseline struct {
	observation
	err error
	// random has the paths that differ even between nodes with equal settings, such as the id of the process.
	random []string
}

func (o *observer) baseline(lines string) *baseline {
	if o.baselines[lines] == nil {
		first, err := o.observe(lines)
		second, _ := o.observe(lines)
		o.baselines[lines] = &baseline{first, err, first.differences(second)}
	}
	return o.baselines[lines]
}

// observe returns what a node hands to other packages, or the error with which it refuses to start.
func (o *observer) observe(lines string) (observation, error) {
	configs, err := configsFor(o.t, o.dataDir, lines)
	if err != nil {
		return nil, err
	}

	seen := observation{}
	for name, cfg := range configs {
		value := reflect.ValueOf(cfg)
		seen.add(name, value)
		if value.Kind() != reflect.Struct {
			continue
		}
		for field, fieldValue := range value.Fields() {
			if path := name + "." + field.Name; field.IsExported() {
				o.isSet[path] = o.isSet[path] || !fieldValue.IsZero()
			}
		}
	}
	return seen, nil
}

func TestStartupTimeoutIsALimitOnlyIfItIsSet(t *testing.T) {
	const key = "yakt.unclean.recovery.startup.timeout.ms="
	for lines, want := range map[string]time.Duration{
		"":             0,
		key:            0,
		key + "600000": 10 * time.Minute,
		key + "0":      time.Millisecond,
	} {
		configs, err := configsFor(t, t.TempDir(), lines)
		if err != nil {
			t.Fatal(err)
		}
		if got := configs["controller.Config"].(controller.Config).RecoveryStartupTimeout; got != want {
			t.Errorf("with %q the controller gets the limit %v, want %v", lines, got, want)
		}
	}
}

// configsFor returns node.Configs for some lines with properties and flags. Of two lines for one key, the later counts.
func configsFor(t *testing.T, dataDir, lines string) (map[string]any, error) {
	properties := "log.dir=" + dataDir + "\nyakt.health.address=off\n"
	var flags []string
	for line := range strings.SplitSeq(lines, "\n") {
		if strings.HasPrefix(line, "--") {
			flags = append(flags, line)
		} else {
			properties += line + "\n"
		}
	}
	settings, err := cmdtest.ParseSettings(t, properties, flags...)
	if err != nil {
		return nil, err
	}

	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return node.Configs(t.Context(), settings, port)
}

// A setting is a row of the reference page, which is generated from the table of package config.
type setting struct {
	// name is the key, or else the long flag.
	name         string
	kind         string
	defaultValue string
}

// settingsOfReferencePage leaves out the defaults of topics and groups. Their rows come from the definitions by which
// package configs reads them from Properties.
func settingsOfReferencePage(t *testing.T) (all []setting) {
	page := readFile(t, "../../../docs/reference/settings.md")
	_, page, _ = strings.Cut(page, "\n## Node\n")
	row := regexp.MustCompile("(?m)^\\| `(?:-\\w, )?([^`=]+).*?` \\| (.*?) \\| ?(.*?) \\|")
	for _, match := range row.FindAllStringSubmatch(page, -1) {
		all = append(all, setting{name: match[1], kind: match[2], defaultValue: match[3]})
	}
	if rows := strings.Count(page, "\n| `"); len(all) != rows || rows == 0 {
		t.Fatalf("read %d of the %d rows of the reference page", len(all), rows)
	}
	return all
}

// otherValue returns a valid value that is not the default, or "" unless the setting is a boolean or a number.
func (s setting) otherValue() string {
	if s.kind == "boolean" {
		return strconv.FormatBool(s.defaultValue != "true")
	}
	if number, err := strconv.ParseInt(s.defaultValue, 10, 64); err == nil {
		return strconv.FormatInt(number+1, 10)
	}
	lowest, _, _ := strings.Cut(s.kind, " ")
	if number, err := strconv.ParseInt(lowest, 10, 64); err == nil {
		return strconv.FormatInt(number+1, 10)
	}
	return ""
}

// An observation has all values that configs contain or point to, by paths such as raftlog.Config.NodeID.
type observation map[string]string

// add records a value and everything below it. Of functions and interfaces, it records only whether they are nil.
func (o observation) add(path string, value reflect.Value) {
	// Each key changes the raw properties and the copies of the settings, whether any code reads it or not.
	isRaw := strings.HasSuffix(path, "Properties") || value.Type() == reflect.TypeFor[config.Settings]()
	// Two clock readings may or may not be equal, so a second node would not reveal them as random.
	if isRaw || value.Type() == reflect.TypeFor[time.Time]() {
		return
	}

	switch value.Kind() {
	case reflect.Struct:
		for field, fieldValue := range value.Fields() {
			o.add(path+"."+field.Name, fieldValue)
		}
	case reflect.Pointer:
		if !value.IsNil() {
			o.add(path, value.Elem())
		}
	case reflect.Map:
		for key, element := range value.Seq2() {
			o.add(fmt.Sprintf("%s[%v]", path, key), element)
		}
	case reflect.Slice:
		if value.Type().Elem().Kind() == reflect.Uint8 {
			o[path] = fmt.Sprintf("bytes %x", value.Bytes()) // A secret would print the same for each value.
			return
		}
		for i := range value.Len() {
			o.add(fmt.Sprintf("%s[%d]", path, i), value.Index(i))
		}
	case reflect.Func, reflect.Interface, reflect.Chan, reflect.UnsafePointer:
		o[path] = fmt.Sprint(value.IsNil())
	default:
		o[path] = fmt.Sprint(value)
	}
}

// differences returns the paths that have different values in two observations, or that only one has.
func (o observation) differences(other observation) []string {
	all := maps.Clone(o)
	maps.Copy(all, other)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(path string) bool { return o[path] == other[path] })
}

func readFile(t *testing.T, path string) string {
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
