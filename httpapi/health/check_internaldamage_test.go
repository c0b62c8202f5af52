package health

import (
	"regexp"
	"strings"
	"testing"

	"yakt/controller/image"
)

func TestRemedyRestoresTheCleanupConfigsOfInternalTopics(t *testing.T) {
	for _, test := range []struct {
		topic, configs string
		reported       bool
	}{
		{image.OffsetsTopic, "cleanup.policy=compact", false},
		{image.OffsetsTopic, "min.insync.replicas=1", true},
		{image.TransactionsTopic, "cleanup.policy=compact,delete", true},
		{image.ShareGroupsTopic, "cleanup.policy=delete retention.ms=-1", false},
		{image.ShareGroupsTopic, "cleanup.policy=compact retention.ms=-1", true},
		{image.ShareGroupsTopic, "", true},
		{image.RemoteLogTopic, "retention.ms=31536000000", false},
		{image.RemoteLogTopic, "cleanup.policy=compact", false},
		{image.RemoteLogTopic, "", true},
		{"orders", "", false},
	} {
		w := newWorld(true)
		w.createTopic(test.topic)
		w.configure(image.ConfigTopic, test.topic, strings.Fields(test.configs)...)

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
