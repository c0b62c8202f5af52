package query

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// configured returns a context with a topic, and with configs at every level.
func configured() *Context {
	e := new(image.Image).Edit()
	for i, r := range []records.Record{
		&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion)},
		&records.Topic{Name: "orders", TopicID: records.UUID{1}},
		set(image.ConfigTopic, "orders", "retention.ms", "5"),
		set(image.ConfigBroker, "", "min.insync.replicas", "1"),
		set(image.ConfigBroker, "", "log.retention.ms", "6"),
		set(image.ConfigBroker, "", "log.roll.hours", "2"),
		set(image.ConfigBroker, "", "ssl.keystore.password", "secret"),
		set(image.ConfigBroker, "", "plug.in", "secret"),
		set(image.ConfigBroker, "1", "message.max.bytes", "7"),
		set(image.ConfigBroker, "2", "message.max.bytes", "8"),
		set(image.ConfigGroup, "g", "consumer.session.timeout.ms", "50000"),
		set(image.ConfigClientMetrics, "m", "metrics", "a,b"),
	} {
		e.Replay(r, int64(i))
	}
	return &Context{Image: e.Image(), NodeID: 1, Properties: map[string]string{
		"node.id": "1", "log.cleaner.threads": "3", "log.flush.scheduler.interval.ms": "9",
	}}
}

func set(kind int8, name, key, value string) records.Record {
	return &records.Config{ResourceType: kind, ResourceName: name, Name: key, Value: &value}
}

// describe returns the configs of one resource, one in each line: name=value source flags
// [synonyms]. It leaves out those with a default value.
func describe(t *testing.T, q *Context, kind int8, name string, keys ...string) string {
	t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version, req.IncludeSynonyms = 4, true
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceType(kind), name, keys
	req.Resources = append(req.Resources, r)
	resp := DescribeConfigs(q, req).(*kmsg.DescribeConfigsResponse).Resources[0]
	if resp.ErrorCode != 0 {
		return kerr.TypedErrorForCode(resp.ErrorCode).Message
	}
	text := func(v *string) string {
		if v == nil {
			return "null"
		}
		return *v
	}
	var b strings.Builder
	for _, c := range resp.Configs {
		if c.Source == kmsg.ConfigSourceDefaultConfig && len(keys) == 0 {
			continue
		}
		fmt.Fprintf(&b, "%s=%s %d type %d", c.Name, text(c.Value), c.Source, c.ConfigType)
		if c.ReadOnly {
			b.WriteString(" read-only")
		}
		if c.IsSensitive {
			b.WriteString(" sensitive")
		}
		for _, s := range c.ConfigSynonyms {
			fmt.Fprintf(&b, " [%s=%s %d]", s.Name, text(s.Value), s.Source)
		}
		b.WriteString("\n")
	}
	return b.String()
}

func TestConfigsAreDescribedWithTheirSources(t *testing.T) {
	q := configured()
	for _, c := range []struct {
		kind int8
		name string
		keys []string
		want string
	}{
		{image.ConfigTopic, "orders", nil, `
flush.ms=9 4 type 5
max.message.bytes=7 2 type 3 [message.max.bytes=7 2] [message.max.bytes=1048588 5]
min.insync.replicas=1 3 type 3 [min.insync.replicas=1 3] [min.insync.replicas=1 5]
retention.ms=5 1 type 5 [retention.ms=5 1] [log.retention.ms=6 3] [log.retention.hours=168 5]
segment.ms=7200000 3 type 5
`},
		{image.ConfigTopic, "orders", []string{"cleanup.policy", "made.up", "remote.storage.enable"}, `
cleanup.policy=delete 5 type 7 [log.cleanup.policy=delete 5]
remote.storage.enable=false 5 type 1
`},
		{image.ConfigTopic, "nope", nil, "UNKNOWN_TOPIC_OR_PARTITION"},
		{image.ConfigTopic, "a/b", nil, "INVALID_TOPIC_EXCEPTION"},
		{image.ConfigTopic, "", nil, "INVALID_TOPIC_EXCEPTION"},
		{image.ConfigBroker, "", nil, `
log.retention.ms=6 3 type 5 [log.retention.ms=6 3]
log.roll.hours=2 3 type 3 read-only [log.roll.hours=2 3]
min.insync.replicas=1 3 type 3 [min.insync.replicas=1 3]
plug.in=null 3 type 0 read-only sensitive [plug.in=null 3]
ssl.keystore.password=null 3 type 9 sensitive [ssl.keystore.password=null 3]
`},
		{image.ConfigBroker, "1", []string{"message.max.bytes", "node.id", "log.cleaner.threads"}, `
log.cleaner.threads=3 4 type 3 [log.cleaner.threads=3 4]
message.max.bytes=7 2 type 3 [message.max.bytes=7 2]
node.id=1 4 type 3 read-only [node.id=1 4]
`},
		{image.ConfigBroker, "2", nil, "INVALID_REQUEST"},
		{image.ConfigBroker, "one", nil, "INVALID_REQUEST"},
		{image.ConfigGroup, "g", []string{"consumer.session.timeout.ms", "share.isolation.level"}, `
consumer.session.timeout.ms=50000 8 type 3 [consumer.session.timeout.ms=50000 8]` +
			` [group.consumer.session.timeout.ms=45000 5]
share.isolation.level=read_uncommitted 5 type 2 [share.isolation.level=read_uncommitted 5]
`},
		{image.ConfigGroup, "", nil, "INVALID_REQUEST"},
		{image.ConfigClientMetrics, "m", []string{"interval.ms", "metrics"}, `
interval.ms=300000 5 type 3
metrics=a,b 7 type 7 [metrics=a,b 7]
`},
		{image.ConfigClientMetrics, "", nil, "INVALID_REQUEST"},
		{image.ConfigLogger, "1", nil, "\n"},
		{image.ConfigLogger, "2", nil, "INVALID_REQUEST"},
		{77, "x", nil, "INVALID_REQUEST"},
	} {
		if got := describe(t, q, c.kind, c.name, c.keys...); strings.TrimSpace(got) != strings.TrimSpace(c.want) {
			t.Errorf("%d %q: got\n%s\nwant %s", c.kind, c.name, got, c.want)
		}
	}
}

func TestNodeListsTheDefaultsThatItApplies(t *testing.T) {
	q := configured()
	q.PropertyDefaults = map[string]string{
		"delete.topic.enable": "true", "log.dirs": "", "message.max.bytes": "1048588", "node.id": "", "ssl.key.password": "",
	}
	keys := slices.Collect(maps.Keys(q.PropertyDefaults))

	const want = `delete.topic.enable=true 5 type 1 read-only [delete.topic.enable=true 5]
log.dirs=null 5 type 7 read-only
message.max.bytes=7 2 type 3 [message.max.bytes=7 2] [message.max.bytes=1048588 5]
node.id=1 4 type 3 read-only [node.id=1 4]
ssl.key.password=null 5 type 9 sensitive
`
	if got := describe(t, q, image.ConfigBroker, "1", keys...); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := describe(t, q, image.ConfigBroker, "", keys...); got != "" {
		t.Errorf("the defaults for all brokers list those of this node:\n%s", got)
	}
}

func TestSecretPropertiesAreNeverDescribed(t *testing.T) {
	q := configured()
	q.SecretProperties = map[string]bool{}
	for _, key := range []string{"broker.rack", "log.retention.ms", "log.segment.bytes", "group.share.session.timeout.ms"} {
		q.Properties[key], q.SecretProperties[key] = "54321", true
	}
	for kind, name := range map[int8]string{image.ConfigBroker: "1", image.ConfigTopic: "orders", image.ConfigGroup: "g"} {
		if got := describe(t, q, kind, name); strings.Contains(got, "54321") || !strings.Contains(got, "=null") {
			t.Errorf("%s:\n%s", name, got)
		}
	}
	if got := describe(t, q, image.ConfigBroker, "1", "log.retention.ms"); !strings.Contains(got, "log.retention.ms=6 ") {
		t.Errorf("a dynamic config over a secret one: %s", got)
	}
}

// TestRepeatedResourcesAreDescribedOnce names one group in different ways. Java's AdminClient fails
// when a response repeats a resource.
func TestRepeatedResourcesAreDescribedOnce(t *testing.T) {
	const a, b = "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"
	documented := 0
	for d := range configs.Groups() {
		if !d.Internal() {
			documented++
		}
	}
	for name, c := range map[string]struct {
		asked [][]string
		want  int // configs
	}{
		"the same names":  {[][]string{{a}, {a}}, 1},
		"different names": {[][]string{{a}, {b}, {a}}, 2},
		"one, then all":   {[][]string{{a}, nil}, documented},
		"all, then one":   {[][]string{nil, {a}}, documented},
	} {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Version = 4
		for _, names := range c.asked {
			r := kmsg.NewDescribeConfigsRequestResource()
			r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceType(image.ConfigGroup), "g", names
			req.Resources = append(req.Resources, r)
		}
		resp := DescribeConfigs(configured(), req).(*kmsg.DescribeConfigsResponse)
		if len(resp.Resources) != 1 || len(resp.Resources[0].Configs) != c.want {
			t.Errorf("%s: %d resources, the first with %d configs; want one with %d",
				name, len(resp.Resources), len(resp.Resources[0].Configs), c.want)
		}
	}
}

func TestRemovedConfigsAreListedSoThatUsersCanDeleteThem(t *testing.T) {
	q := configured()
	names := map[int8]string{image.ConfigTopic: "orders", image.ConfigGroup: "g", image.ConfigClientMetrics: "m"}
	for kind, name := range names {
		e := q.Image.Edit()
		e.Replay(set(kind, name, "old.key", "2.8"), q.Image.EndOffset())
		q.Image = e.Image()
		want := fmt.Sprintf("old.key=null %d type 0 sensitive", ownSources[kind])
		if got := describe(t, q, kind, name); !strings.Contains(got, want) {
			t.Errorf("%s has no line %q:\n%s", name, want, got)
		}
	}
}

func TestConfigsOfKafka39AreShownWhereTheyAreSet(t *testing.T) {
	q := configured()
	e := q.Image.Edit()
	e.Replay(set(image.ConfigTopic, "orders", "message.format.version", "2.8"), q.Image.EndOffset())
	q.Image = e.Image()

	got := describe(t, q, image.ConfigTopic, "orders")
	if !strings.Contains(got, "message.format.version=2.8") || strings.Contains(got, "downconversion") {
		t.Error(got)
	}
}

func TestExtraConfigsAreShownWhereTheyAreSet(t *testing.T) {
	e := new(image.Image).Edit()
	for i, r := range []records.Record{
		&records.Topic{Name: "orders", TopicID: records.UUID{1}},
		set(image.ConfigTopic, "orders", "new.ms", "55"),
		set(image.ConfigGroup, "g", "new.ms", "66"),
	} {
		e.Replay(r, int64(i))
	}
	q := &Context{Image: e.Image(), NodeID: 1}
	both := func() string {
		return describe(t, q, image.ConfigTopic, "orders") + describe(t, q, image.ConfigGroup, "g")
	}
	if got := both(); strings.Count(got, "new.ms=null") < 2 {
		t.Errorf("unknown configs are not hidden:\n%s", got)
	}
	q.Properties = map[string]string{
		configs.PropertyExtraTopicConfigs: "new.ms:long,unset.ms:long",
		configs.PropertyExtraGroupConfigs: "new.ms:int,unset.ms:int",
	}
	got := both()
	if !strings.Contains(got, "new.ms=55") || !strings.Contains(got, "new.ms=66") || strings.Contains(got, "null") ||
		strings.Contains(got, "unset.ms") {
		t.Errorf("extra configs:\n%s", got)
	}
}
