package brokerapis

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// populate gives each list of a request one entry, and each name and number a value that the test finds again.
func populate(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && field.Name != "Version" {
				populate(value)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		populate(v.Index(0))
	case reflect.String:
		v.SetString("wanted")
	case reflect.Int32:
		v.SetInt(0x01020304)
	}
}

// errorCodes returns all error codes in a response.
func errorCodes(v reflect.Value) (codes []int16) {
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Name == "ErrorCode" {
				codes = append(codes, int16(value.Int()))
			} else if field.IsExported() {
				codes = append(codes, errorCodes(value)...)
			}
		}
	case reflect.Slice:
		for _, entry := range v.Seq2() {
			codes = append(codes, errorCodes(entry)...)
		}
	}
	return codes
}

// A response without an error would tell a client that its messages or offsets are stored.
func TestEachVersionOfEachRequestGetsAnErrorThatClientsRetry(t *testing.T) {
	asker := Asker{Image: new(image.Image)}
	for _, api := range All() {
		for version := api.Min; version <= api.Max; version++ {
			sent := kmsg.RequestForKey(api.Key)
			sent.SetVersion(version)
			populate(reflect.ValueOf(sent).Elem())

			// Both messages pass through their encoding, which drops the fields that the version lacks.
			req := kmsg.RequestForKey(api.Key)
			req.SetVersion(version)
			if err := req.ReadFrom(sent.AppendTo(nil)); err != nil {
				t.Fatal(err)
			}
			answer, err := asker.Answer(req)
			if err != nil {
				t.Fatal(err)
			}
			encoded := answer.AppendTo(nil)
			resp := req.ResponseKind()
			if err := resp.ReadFrom(encoded); err != nil {
				t.Fatalf("%s v%d: %v", kmsg.NameForKey(api.Key), version, err)
			}

			fields := reflect.ValueOf(resp).Elem()
			codes := errorCodes(fields)
			isRetried := func(code int16) bool { return kerr.IsRetriable(kerr.ErrorForCode(code)) }
			if !slices.ContainsFunc(codes, isRetried) {
				t.Errorf("%s v%d has the error codes %v", kmsg.NameForKey(api.Key), version, codes)
			}

			hasOwnCode := fields.FieldByName("ErrorCode").IsValid()
			namesItem := bytes.Contains(encoded, []byte("wanted")) || bytes.Contains(encoded, []byte{1, 2, 3, 4})
			if !hasOwnCode && !namesItem {
				t.Errorf("%s v%d does not say which item has failed: %+v", kmsg.NameForKey(api.Key), version, resp)
			}
		}
	}
}

func TestSmallRequestCannotCauseAHugeResponse(t *testing.T) {
	asker := Asker{Image: new(image.Image)}
	for _, req := range []kmsg.Request{
		&kmsg.DescribeGroupsRequest{Groups: make([]string, 500_000)},
		&kmsg.DescribeProducersRequest{
			Topics: slices.Repeat([]kmsg.DescribeProducersRequestTopic{{Partitions: make([]int32, 1000)}}, 500),
		},
	} {
		if _, err := asker.Answer(req); err == nil {
			t.Errorf("%T is answered", req)
		}
	}

	batch := kmsg.ProduceRequestTopicPartition{Records: make([]byte, 1<<20)}
	large := &kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{Partitions: []kmsg.ProduceRequestTopicPartition{batch}}}}
	if _, err := asker.Answer(large); err != nil {
		t.Errorf("one large batch: %v", err)
	}
}
