package controller

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
)

// TestEveryChangeCanBeRefused looks for the error in the refusal of each API, in each version.
func TestEveryChangeCanBeRefused(t *testing.T) {
	filled := map[int16]func(kmsg.Request){ // these responses have errors for items only
		kmsg.CreateTopics.Int16(): func(r kmsg.Request) {
			r.(*kmsg.CreateTopicsRequest).Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "a"}}
		},
		kmsg.DeleteTopics.Int16(): func(r kmsg.Request) {
			r.(*kmsg.DeleteTopicsRequest).TopicNames = []string{"a"}
			r.(*kmsg.DeleteTopicsRequest).Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: [16]byte{1}}}
		},
		kmsg.CreatePartitions.Int16(): func(r kmsg.Request) {
			r.(*kmsg.CreatePartitionsRequest).Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 2}}
		},
		kmsg.IncrementalAlterConfigs.Int16(): func(r kmsg.Request) {
			resources := []kmsg.IncrementalAlterConfigsRequestResource{{ResourceName: "a"}}
			r.(*kmsg.IncrementalAlterConfigsRequest).Resources = resources
		},
		kmsg.AlterConfigs.Int16(): func(r kmsg.Request) {
			r.(*kmsg.AlterConfigsRequest).Resources = []kmsg.AlterConfigsRequestResource{{ResourceName: "a"}}
		},
		kmsg.CreateACLs.Int16(): func(r kmsg.Request) {
			r.(*kmsg.CreateACLsRequest).Creations = []kmsg.CreateACLsRequestCreation{{ResourceName: "a"}}
		},
		kmsg.DeleteACLs.Int16(): func(r kmsg.Request) {
			r.(*kmsg.DeleteACLsRequest).Filters = []kmsg.DeleteACLsRequestFilter{{}}
		},
		kmsg.ElectLeaders.Int16(): func(r kmsg.Request) {
			r.(*kmsg.ElectLeadersRequest).Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "a", Partitions: []int32{0}}}
		},
		kmsg.AlterClientQuotas.Int16(): func(r kmsg.Request) {
			r.(*kmsg.AlterClientQuotasRequest).Entries = make([]kmsg.AlterClientQuotasRequestEntry, 1)
		},
		kmsg.AlterUserSCRAMCredentials.Int16(): func(r kmsg.Request) {
			r.(*kmsg.AlterUserSCRAMCredentialsRequest).Upsertions =
				[]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "a"}}
		},
	}
	for key, row := range apis {
		if row.plan == nil {
			continue
		}
		req := kmsg.RequestForKey(key)
		for version := row.minVersion; version <= row.maxVersion; version++ {
			req.SetVersion(version)
			if fill := filled[key]; fill != nil {
				fill(req)
			}
			resp := row.refuse(req, writer.ErrDiskFull)
			refused := hasError(reflect.ValueOf(resp), writer.ErrDiskFull.Err.Code)
			if resp.Key() != key || resp.GetVersion() != version || !refused {
				t.Errorf("%s v%d: %+v", kmsg.NameForKey(key), version, resp)
			}
			resp.AppendTo(nil)
			if r, ok := resp.(*kmsg.CreateTopicsResponse); ok && r.Topics[0].Configs == nil {
				t.Errorf("v%d: the configs are null, but empty in Apache Kafka", version)
			}
		}
	}
}

// hasError reports whether a response has an error code, at any depth.
func hasError(v reflect.Value, code int16) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return !v.IsNil() && hasError(v.Elem(), code)
	case reflect.Slice:
		for i := range v.Len() {
			if hasError(v.Index(i), code) {
				return true
			}
		}
	case reflect.Struct:
		if f := v.FieldByName("ErrorCode"); f.IsValid() && f.Int() == int64(code) {
			return true
		}
		for i := range v.NumField() {
			if hasError(v.Field(i), code) {
				return true
			}
		}
	}
	return false
}
