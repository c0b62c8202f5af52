package health

import (
	"regexp"
	"strings"
	"testing"

	"yakt/httpapi/health/guarantee"
	"yakt/integration/harness/testenv"
)

func TestCommandsOfATopicCoverItAndNameNoOther(t *testing.T) {
	r := testenv.Rand()
	command := regexp.MustCompile("`(yakt [^`]*)`")
	numRun := 0
	for range 100 {
		w := worldWithRandomTopics(r, false)
		explain := func() *TopicGuarantee {
			topic, _ := w.img.TopicByName("t0")
			return Explain(w.img, w.Facts, seesAll, topic, AllPartitions).Guarantee
		}

		for range 5 {
			for _, match := range command.FindAllStringSubmatch(explain().Remedy, -1) {
				if !strings.Contains(match[1], " t0 ") {
					t.Fatalf("`%s` changes more than the topic", match[1])
				}
				catchUp := w.run(t, match[1])
				catchUp()
				numRun++
			}
		}
		if got := explain(); got.Status != guarantee.Covered || got.Remedy != "" {
			t.Fatalf("after all commands, got %+v", got)
		}
	}
	if numRun == 0 {
		t.Error("no topic needed a command")
	}
}

func TestExplanationHidesTheGuaranteeWithTheConfigs(t *testing.T) {
	w := worldWithRandomTopics(testenv.Rand(), false)
	topic, _ := w.img.TopicByName("t0")
	sight := seesAll
	sight.AllTopics, sight.Guarantee = false, func(string) bool { return false }
	if got := Explain(w.img, w.Facts, sight, topic, AllPartitions).Guarantee; got != nil {
		t.Errorf("got %+v", got)
	}
}
