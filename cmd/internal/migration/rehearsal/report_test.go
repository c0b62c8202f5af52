package rehearsal

import (
	"strings"
	"testing"

	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/records"
)

func TestReportNamesTheNextStepOfItsPlatform(t *testing.T) {
	const host, pod = "kafka-1.example.com:9090", "shop-pool-1.shop-kafka-brokers.prod.svc:9090"
	const voter, otherNode = 1, 101
	for _, c := range []struct {
		leader         string
		broker         int32
		want, unwanted string
	}{
		{host, otherNode, "--take-over", "Strimzi"},
		{host, voter, "migrate take-over", "Strimzi"},
		{pod, otherNode, "add JAVA_HOME to the controllers' node pool", "take-over"},
		{pod, voter, "NOT READY", "take-over"},
	} {
		editor := new(image.Image).Edit()
		editor.Replay(&records.RegisterBroker{BrokerID: c.broker}, 0)
		quorum := &client.Quorum{LeaderAddr: c.leader, Members: []client.Member{{ID: voter, Votes: true}}}
		r := Report{quorum: quorum, image: editor.Image()}
		r.checkCombined()

		var page strings.Builder
		r.Text(&page)
		if !strings.Contains(page.String(), c.want) || strings.Contains(page.String(), c.unwanted) {
			t.Errorf("with the leader at %s and broker %d, want %q without %q:\n%s", c.leader, c.broker, c.want, c.unwanted, &page)
		}
	}
}

func TestReportKeepsNotesApartFromProblems(t *testing.T) {
	r := Report{quorum: new(client.Quorum), Problems: []string{"blocker"}, Notes: []string{"remark"}}
	var page strings.Builder
	r.Text(&page)

	for paragraph := range strings.SplitSeq(page.String(), "\n\n") {
		if strings.Contains(paragraph, "NOT READY") && strings.Contains(paragraph, "remark") {
			t.Errorf("the note is listed as a problem:\n%s", &page)
		}
	}
	if !strings.Contains(page.String(), "remark") {
		t.Errorf("the note is missing:\n%s", &page)
	}
}

func TestReportGivesASmallLogInASmallUnit(t *testing.T) {
	r := Report{quorum: new(client.Quorum), logBytes: 12 << 10}
	var page strings.Builder
	r.Text(&page)

	if !strings.Contains(page.String(), " 12 KiB ") {
		t.Errorf("the size is missing:\n%s", &page)
	}
}
