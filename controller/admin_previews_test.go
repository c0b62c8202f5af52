package controller

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// startWithOneTopic starts a controller with one broker and the topic "orders".
func startWithOneTopic(t *testing.T) *Controller {
	t.Helper()
	c, _ := start(t)
	registerManually(t, c, 11, 9092)
	if code := create(t, c, "orders"); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	return c
}

func deleteOrders() *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("orders")}}}
}

func TestPreviewHasTheImageThatTheOperationLeaves(t *testing.T) {
	c := startWithOneTopic(t)
	before := c.Image().Fingerprint()
	change := plan.TopicChange{Name: "orders", Configs: map[string]*string{"retention.ms": new("1000")}, NumPartitions: new(int32(5))}

	preview, err := c.Preview(t.Context(), script, change)
	if err != nil || preview.Refusal != nil || preview.PartitionsBefore != 2 {
		t.Fatalf("%+v, %v", preview, err)
	}
	if c.Image().Fingerprint() != before {
		t.Fatal("the preview has changed the metadata")
	}

	if response, err := c.Run(t.Context(), script, change); err != nil || response.Refusal != nil {
		t.Fatalf("%+v, %v", response, err)
	}
	if preview.Before.Fingerprint() != before {
		t.Error("the operation has changed the image before the preview")
	}
	if after := preview.After().Fingerprint(); after == before || after != c.Image().Fingerprint() {
		t.Errorf("the records %v differ from what the operation has done", preview.Records)
	}
}

func TestPreviewOfARequestHasItsResponse(t *testing.T) {
	c := startWithOneTopic(t)
	preview, err := c.PreviewRequest(t.Context(), script, deleteOrders())
	if err != nil {
		t.Fatal(err)
	}

	orders, stays := c.Image().TopicByName("orders")
	if _, inPreview := preview.After().TopicByName("orders"); !stays || inPreview {
		t.Fatalf("the topic exists in the metadata: %t, and after the preview: %t", stays, inPreview)
	}
	if answer := preview.Kafka.(*kmsg.DeleteTopicsResponse).Topics[0]; answer.ErrorCode != 0 || answer.TopicID != orders.ID {
		t.Errorf("the answer is %+v", answer)
	}
}

// appendLetters appends one of its letters to a config of "orders" in each step.
type appendLetters string

func (appendLetters) OperationName() string { return "AppendLetters" }

func (letters appendLetters) Plan(v *plan.View) (response plan.ManualResponse, result plan.Result) {
	value, _ := v.Image.Config(image.ConfigTopic, "orders", "letters")
	value += string(letters[:1])
	if len(letters) > 1 {
		response.Rest = letters[1:].Plan
	}
	record := &records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "letters", Value: &value}
	return response, plan.Result{Records: []records.Record{record}}
}

func TestPreviewPlansEachStepOnTheEarlierOnes(t *testing.T) {
	c := startWithOneTopic(t)
	preview, err := c.Preview(t.Context(), script, appendLetters("abc"))
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, img := range []*image.Image{preview.Before, preview.After(), c.Image()} {
		value, _ := img.Config(image.ConfigTopic, "orders", "letters")
		got = append(got, value)
	}
	if want := []string{"", "abc", ""}; !slices.Equal(got, want) {
		t.Errorf("the values before, after and in the metadata are %q, want %q", got, want)
	}
}

func TestStandbyRefusesAPreviewThatNeedsTheWriter(t *testing.T) {
	c, l := start(t)
	l.depose()
	onLoop(c, c.leadershipChanged)

	preview, err := c.PreviewRequest(t.Context(), script, deleteOrders())
	if err != nil {
		t.Fatal(err)
	}
	if code := preview.Kafka.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode; code != kerr.NotController.Code {
		t.Errorf("the answer is %v, want NOT_CONTROLLER", kerr.ErrorForCode(code))
	}
}

func TestBrokersRequestsHaveNoPreview(t *testing.T) {
	c, _ := start(t)
	if _, err := c.PreviewRequest(t.Context(), script, kmsg.NewPtrBrokerHeartbeatRequest()); err == nil {
		t.Error("a heartbeat was previewed")
	}
}
