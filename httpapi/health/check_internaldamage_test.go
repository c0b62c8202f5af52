package health

import (
	"regexp"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestRemedyRestoresTheCleanupConfigsOfInternalTopics(t *testing.T) {
	const tiered, month, year = "remote.storage.enable=true ", "retention.ms=2592000000", "retention.ms=31536000000"
	for _, test := range []struct {
		topic, configs string
		// ofArchive has the configs of another topic, ofBrokers the dynamic ones of all brokers, and ofBroker those of one.
		ofArchive, ofBrokers, ofBroker string
		reported                       bool
	}{
		{topic: image.OffsetsTopic, configs: "cleanup.policy=compact"},
		{topic: image.OffsetsTopic, configs: "min.insync.replicas=1", reported: true},
		{topic: image.TransactionsTopic, configs: "cleanup.policy=compact,delete", reported: true},
		{topic: image.ShareGroupsTopic, configs: "cleanup.policy=delete retention.ms=-1"},
		{topic: image.ShareGroupsTopic, configs: "cleanup.policy=compact retention.ms=-1", reported: true},
		{topic: image.ShareGroupsTopic, reported: true},
		{topic: image.RemoteLogTopic, configs: year},
		{topic: image.RemoteLogTopic, configs: "cleanup.policy=compact"},
		{topic: image.RemoteLogTopic, reported: true},
		{topic: "orders"},

		{topic: image.RemoteLogTopic, configs: year, ofArchive: tiered + month},
		{topic: image.RemoteLogTopic, configs: month, ofArchive: year},
		{topic: image.RemoteLogTopic, configs: month, ofArchive: tiered},
		{topic: image.RemoteLogTopic, configs: "retention.ms=-1", ofArchive: tiered + "retention.ms=-1"},
		{topic: image.RemoteLogTopic, configs: "cleanup.policy=compact retention.bytes=1 " + month, ofArchive: tiered + year},
		{topic: image.RemoteLogTopic, configs: "retention.bytes=1 " + year},
		{topic: image.RemoteLogTopic, configs: month, ofArchive: tiered + year, reported: true},
		{topic: image.RemoteLogTopic, configs: month, ofArchive: tiered + month, reported: true},
		{topic: image.RemoteLogTopic, configs: year, ofArchive: tiered + "retention.ms=-1", reported: true},
		{topic: image.RemoteLogTopic, configs: "retention.ms=86400000", ofArchive: tiered, reported: true},
		{topic: image.RemoteLogTopic, configs: month, ofArchive: tiered, ofBrokers: "log." + year, reported: true},
		{topic: image.RemoteLogTopic, configs: month, ofArchive: tiered, ofBroker: "log." + year, reported: true},
		{topic: image.RemoteLogTopic, configs: "retention.ms=-1 retention.bytes=1", ofArchive: tiered, reported: true},
		{topic: image.RemoteLogTopic, configs: "retention.ms=-1", ofArchive: tiered, ofBroker: "log.retention.bytes=1", reported: true},
		{topic: image.RemoteLogTopic, configs: tiered + "retention.ms=-1", reported: true},
	} {
		w := newWorld(true)
		w.createTopic(test.topic)
		w.configure(image.ConfigTopic, test.topic, strings.Fields(test.configs)...)
		w.replay(&records.Topic{Name: "archive", TopicID: records.UUID{9}})
		w.configure(image.ConfigTopic, "archive", strings.Fields(test.ofArchive)...)
		w.configure(image.ConfigBroker, "", strings.Fields(test.ofBrokers)...)
		w.configure(image.ConfigBroker, "102", strings.Fields(test.ofBroker)...)

		checks := w.Status(w.img).Checks
		if hasCheck(checks, "INTERNAL_TOPIC_MISCONFIGURED") != test.reported {
			t.Fatalf("%+v: the checks are %q", test, codes(checks))
		}
		if !test.reported {
			continue
		}

		command := regexp.MustCompile("topics alter (.+?) --set (.+) --yes`").FindStringSubmatch(checks[0].Remedy)
		w.configure(image.ConfigTopic, command[1], strings.Split(command[2], " --set ")...)
		if after := w.Status(w.img); after.Verdict != OK {
			t.Errorf("%+v: after the remedy, the checks are %q", test, codes(after.Checks))
		}
	}
}
