package httpapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records"
)

// previewConfig validates NAME=VALUE, or the removal of NAME. It returns a line for each risk.
func previewConfig(t *testing.T, s *Server, path, edit string) string {
	t.Helper()
	body := fmt.Sprintf(`{"configs": {%q: null}}`, edit)
	if name, value, isSet := strings.Cut(edit, "="); isSet {
		body = fmt.Sprintf(`{"configs": {%q: %q}}`, name, value)
	}
	w := send(s, "PATCH", path+"?validateOnly=true", body)
	var response api.Validation
	if err := json.Unmarshal(w.Body.Bytes(), &response); err != nil || response.Risks == nil {
		t.Fatalf("%s %s: want a list of risks, got %s", path, edit, w.Body)
	}

	var lines []string
	for _, risk := range response.Risks {
		lines = append(lines, fmt.Sprintf("%s consent=%v %s", risk.Code, risk.NeedsConsent, risk.Message))
	}
	return strings.Join(lines, "\n")
}

func TestConfigRisksFollowFromTheValuesInEffect(t *testing.T) {
	type answer = []kmsg.DescribeConfigsResponseResourceConfig
	const inFile, byDefault = kmsg.ConfigSourceStaticBrokerConfig, kmsg.ConfigSourceDefaultConfig
	static := answer{
		{Name: "message.max.bytes", Value: new("5000"), Source: inFile},
		{Name: "log.retention.ms", Source: byDefault},
		{Name: "log.retention.hours", Value: new("24"), Source: inFile},
	}
	overridden := func(name string) answer {
		return answer{{
			Name: name, Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig,
			ConfigSynonyms: []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
				{Name: name, Value: new("5000"), Source: inFile}, {Name: name, Value: new("1048588"), Source: byDefault},
			},
		}}
	}
	overriddenHours := overridden("log.retention.hours")
	overriddenHours[0].Value, overriddenHours[0].Source = new("168"), inFile

	const topic, all, one = "/v1/topics/a", "/v1/cluster/configs", "/v1/brokers/1/configs"
	const lowered, unchecked = "MESSAGE_LIMIT_LOWERED consent=true", "NOT_CHECKED consent=false"
	for _, test := range []struct {
		path, edit, storedForAll string
		answer                   answer
		queries                  int
		want                     string
	}{
		{topic, "max.message.bytes=5000", "", static, 1, ""},
		{topic, "max.message.bytes=4950", "", static, 1, lowered},
		{one, "message.max.bytes=4950", "", static, 1, lowered},
		{all, "message.max.bytes=6000", "", static, 1, ""},
		{all, "message.max.bytes=6000", "", nil, 1, unchecked},
		{all, "message.max.bytes=10", "", nil, 1, lowered},
		{all, "message.max.bytes", "message.max.bytes=6000", nil, 1, unchecked},
		{all, "message.max.bytes", "message.max.bytes=6000", overridden("message.max.bytes"), 1, lowered},
		{all, "message.max.bytes", "message.max.bytes=4000", overridden("message.max.bytes"), 1, ""},
		{topic, "max.message.bytes=5940", "message.max.bytes=6000", nil, 0, lowered},
		{topic, "max.decompressed.message.bytes=10", "", nil, 1, lowered},

		{topic, "retention.ms=86400000", "", static, 1, ""},
		{topic, "retention.ms=3600000", "", static, 1, "(from 1 day to 1 hour)"},
		{topic, "retention.ms=86400000", "", nil, 1, "RETENTION_LOWERED consent=true"},
		{all, "log.retention.ms", "log.retention.ms=1000", overriddenHours, 1, "(from 1 second to probably 208 days 8 hours)"},
		{topic, "message.timestamp.after.max.ms=1", "log.message.timestamp.after.max.ms=2", nil, 0, "TIMESTAMP_LIMIT_LOWERED consent=false"},
		{topic, "message.timestamp.after.max.ms=3", "log.message.timestamp.after.max.ms=2", nil, 0, ""},

		{topic, "segment.ms=1000", "", nil, 0, ""},
		{all, "log.retention.ms", "", nil, 0, ""},
		{all, "misspelt.key", "", nil, 0, ""},
		{all, "retention.ms=1", "", nil, 0, "CONFIG_WITHOUT_EFFECT consent=false"},
		{one, "listener.name.a.plain.sasl.jaas.config=x", "", nil, 1, "LISTENER_CHANGED"},
		{all, "sasl.plugin.token", "sasl.plugin.token=secret", nil, 1, `from "redacted"`},
	} {
		c := newAskingController()
		c.answers.Configs = map[int32]answer{1: test.answer, 2: test.answer, 3: test.answer}
		if name, value, isSet := strings.Cut(test.storedForAll, "="); isSet {
			c.image = with(c.image, &records.Config{ResourceType: image.ConfigBroker, Name: name, Value: &value})
		}

		got := previewConfig(t, newServer(Config{Controller: c}), test.path, test.edit)
		isAtMostOne := !strings.Contains(got, "\n")
		if !isAtMostOne || !strings.Contains(got, test.want) || (got == "") != (test.want == "") || c.calls != test.queries {
			t.Errorf("%s %s: got %q after %d queries, want %q after %d", test.path, test.edit, got, c.calls, test.want, test.queries)
		}
	}
}

func TestConfigRisksDoNotDependOnWhatTheCallerMayNotRead(t *testing.T) {
	ofTopic := entry(access.Topic("a"), access.AlterConfigs)
	ofCluster := entry(access.Cluster, access.AlterConfigs)
	ofAllBrokers := func(name, value string) records.Record {
		return &records.Config{ResourceType: image.ConfigBroker, Name: name, Value: &value}
	}

	for _, test := range []struct {
		granted    records.AccessControlEntry
		path, edit string
		hidden     records.Record
	}{
		{ofCluster, "/v1/topics/a", "retention.bytes=5", ofAllBrokers("log.retention.bytes", "1")},
		{ofTopic, "/v1/topics/a", "retention.ms", ofAllBrokers("log.retention.ms", "-1")},
		{ofTopic, "/v1/topics/a", "min.insync.replicas=2", &records.Partition{TopicID: topicID("a"), Replicas: []int32{1, 2}, ISR: []int32{1}}},
		{ofTopic, "/v1/cluster/configs", "log.retention.ms=5", ofAllBrokers("log.retention.ms", "1")},
		{ofCluster, "/v1/cluster/configs", "message.max.bytes=5000", &records.RegisterBroker{BrokerID: 1}},
		{ofCluster, "/v1/cluster/configs", "ssl.key.password=guess", ofAllBrokers("ssl.key.password", "guess")},
	} {
		s := guarded(t, test.granted)
		c := s.config.Controller.(*fakeController)
		c.image = with(c.image, topicOn("a", 1, 1, 2)...)
		c.image = with(c.image, topicConfig("a", "retention.ms", "1000"), ofAllBrokers("ssl.key.password", "secret"))

		before := previewConfig(t, s, test.path, test.edit)
		c.image = with(c.image, test.hidden)
		if after := previewConfig(t, s, test.path, test.edit); after != before || after == "" {
			t.Errorf("%s: want the same risk twice, got %q and %q", test.edit, before, after)
		}
	}
}

func TestQuotasThatApplyInsteadAreFewAndNeedThePermission(t *testing.T) {
	const key = "producer_byte_rate"
	alice := []records.QuotaEntity{{Type: image.QuotaUser, Name: new("alice")}}
	img := with(emptyImage(), &records.ClientQuota{Entity: alice, Key: key, Value: 1e6})
	for i := range 100 {
		client := []records.QuotaEntity{{Type: image.QuotaClientID, Name: new(fmt.Sprint(i))}}
		img = with(img, &records.ClientQuota{Entity: client, Key: key, Value: 1})
	}

	if found := quotaChangeRisks(viewer{image: img}, alice, map[string]*float64{key: nil}); len(found) != 11 {
		t.Errorf("want ten quotas and the number of the others, got %v", found)
	}
	bob := []records.QuotaEntity{{Type: image.QuotaUser, Name: new("bob")}}
	if found := quotaChangeRisks(viewer{image: img}, bob, map[string]*float64{key: nil}); len(found) > 0 {
		t.Errorf("a removal of nothing has the risks %v", found)
	}
	stranger := viewer{image: img, authorizer: guarded(t).config.Authorizer}
	if found := quotaChangeRisks(stranger, alice, map[string]*float64{key: nil}); len(found) != 1 || found[0].Code != risks.NotChecked {
		t.Errorf("want only a missing check, got %v", found)
	}
}

func TestPresumedValueNeverExcusesALossOfMessages(t *testing.T) {
	const unclean = "unclean.leader.election.enable"
	dummy := risks.BrokerConfigs{Own: map[string]string{unclean: "false"}, Static: staticConfigsOfDummy}
	for name, value := range map[string]*string{"log.retention.ms": new("604800000"), "log.cleanup.policy": new("delete"), unclean: nil} {
		change := risks.BrokerConfigChange{
			Edits:   map[string]*string{name: value},
			Brokers: func() []risks.BrokerConfigs { return []risks.BrokerConfigs{dummy} },
		}
		if found := change.Risks(); len(found) != 1 || !found[0].NeedsConsent {
			t.Errorf("%s: want a risk that needs consent, got %v", name, found)
		}
	}
}
