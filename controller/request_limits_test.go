package controller

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/records/text/errortext"
	"yakt/wire/bounded"
)

// What is decoded of the request would unregister the broker if it ran.
func TestForwardedRequestWithTooManyEntriesChangesNothing(t *testing.T) {
	c, _ := start(t)
	register(t, c, 101)
	req := unregisterRequest(101)
	req.UnknownTags.Set(100, nil)
	env := forward(req)

	// The one tag at the end of the request is replaced with more than the limit allows.
	const oneTagBytes, tags = 3, bounded.MaxEntries
	env.RequestData = binary.AppendUvarint(env.RequestData[:len(env.RequestData)-oneTagBytes], tags)
	env.RequestData = append(env.RequestData, bytes.Repeat([]byte{100, 0}, tags)...)

	const headerBytes = 5
	inner := kmsg.NewPtrUnregisterBrokerResponse()
	if err := inner.ReadFrom(send(t, c, env).ResponseData[headerBytes:]); err != nil {
		t.Fatal(err)
	}
	if inner.ErrorCode != kerr.PolicyViolation.Code || !strings.Contains(*inner.ErrorMessage, "more than 1500000 entries") {
		t.Errorf("want POLICY_VIOLATION with the limit, got %+v", inner)
	}
	if _, registered := c.Image().Broker(101); !registered {
		t.Error("the refused request has unregistered the broker")
	}
}

// withEntries returns a request whose lists have a number of entries with different names. Their own lists have one.
func withEntries(row *api, entries int) kmsg.Request {
	var fill func(value reflect.Value, entries, number int)
	fill = func(value reflect.Value, entries, number int) {
		switch value.Kind() {
		case reflect.String:
			value.SetString(strconv.Itoa(number))
		case reflect.Struct:
			for _, field := range value.Fields() {
				fill(field, entries, number)
			}
		case reflect.Slice:
			value.Set(reflect.MakeSlice(value.Type(), entries, entries))
			for i, entry := range value.Seq2() {
				fill(entry, 1, int(i.Int()))
			}
		}
	}

	req := kmsg.RequestForKey(row.key)
	fill(reflect.ValueOf(req).Elem(), entries, 0)
	req.SetVersion(row.maxVersion)
	return req
}

// codesAndMessageBytes returns the error codes in a response, and the bytes of all its messages.
func codesAndMessageBytes(value reflect.Value) (codes []int16, messageBytes int) {
	var parts []reflect.Value
	switch value.Kind() {
	case reflect.Pointer:
		parts = append(parts, value.Elem())
	case reflect.Slice:
		for _, entry := range value.Seq2() {
			parts = append(parts, entry)
		}
	case reflect.Struct:
		for declared, field := range value.Fields() {
			switch {
			case declared.Name == "ErrorCode":
				codes = append(codes, int16(field.Int()))
			case declared.Name == "ErrorMessage" && !field.IsNil():
				messageBytes += field.Elem().Len()
			default:
				parts = append(parts, field)
			}
		}
	}

	for _, part := range parts {
		partCodes, partBytes := codesAndMessageBytes(part)
		codes = append(codes, partCodes...)
		messageBytes += partBytes
	}
	return codes, messageBytes
}

func TestEachChangeAndForwardedAPICanBeRefusedForItsEntries(t *testing.T) {
	for key, row := range apis {
		resp := RefuseEntries(withEntries(row, 1))
		if resp == nil && row.plan == nil && !row.forwardable {
			continue
		}
		if codes, _ := codesAndMessageBytes(reflect.ValueOf(resp)); !slices.Contains(codes, kerr.PolicyViolation.Code) {
			t.Errorf("%s: want POLICY_VIOLATION, got %+v", kmsg.NameForKey(key), resp)
		}
	}
}

func TestMessagesOfARefusalShareOneBudget(t *testing.T) {
	const entries = 100
	refusal := &plan.Refusal{Err: kerr.NotController, Message: strings.Repeat("x", 2*errortext.BudgetBytes/entries)}
	for key, row := range apis {
		if row.plan == nil {
			continue
		}
		codes, messageBytes := codesAndMessageBytes(reflect.ValueOf(row.refuse(withEntries(row, entries), refusal)))

		// The message of the whole response comes on top.
		if messageBytes > errortext.BudgetBytes+len(refusal.Message) || slices.Contains(codes, 0) {
			t.Errorf("%s: %d bytes of messages, and the codes %v", kmsg.NameForKey(key), messageBytes, codes)
		}
	}
}

func TestEntriesBeyondTheBudgetOfMessagesKeepTheirErrorCodes(t *testing.T) {
	c, _ := start(t)
	const partitions = 30_000
	unknown := kmsg.ElectLeadersRequestTopic{Topic: strings.Repeat("\x01", 100), Partitions: make([]int32, partitions)}
	resp, err := c.Handle(t.Context(), access.Caller{}, &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{unknown}})
	if err != nil {
		t.Fatal(err)
	}

	answers := resp.(*kmsg.ElectLeadersResponse).Topics[0].Partitions
	first, last := answers[0], answers[partitions-1]
	if first.ErrorMessage == nil || last.ErrorMessage != nil || last.ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("want a message in the first answer and only the code in the last, got %+v and %+v", first, last)
	}
}
