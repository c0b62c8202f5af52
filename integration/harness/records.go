package harness

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"yakt/records"
)

// ParseRecord returns the record that HTTP or `yakt dump` has printed as JSON. The type is Apache's
// name, such as TopicRecord. ParseRecord fails unless the record prints as the same JSON again.
func ParseRecord(typeName string, version int16, data []byte) (records.Record, error) {
	r := emptyRecord(typeName)
	if r == nil {
		return nil, fmt.Errorf("there is no record type %s", typeName)
	}
	if err := json.Unmarshal([]byte(toGoNames.Replace(string(data))), r); err != nil {
		return nil, err
	}
	printed, err := records.AppendJSON(nil, r, version)
	if err != nil {
		return nil, err
	}
	if !sameJSON(printed, data) {
		return nil, fmt.Errorf("%s is %s, but prints as %s", typeName, data, printed)
	}
	return r, nil
}

// toGoNames renames the members whose fields differ from Apache's names by more than case.
var toGoNames = strings.NewReplacer(
	`"entityName":`, `"name":`, `"entityType":`, `"type":`, `"featureLevel":`, `"level":`,
	`"minSupportedVersion":`, `"min":`, `"maxSupportedVersion":`, `"max":`, `"zkMigrationState":`, `"state":`,
)

// emptyRecord returns a new record of the type with Apache's name, or nil.
func emptyRecord(typeName string) records.Record {
	for _, r := range []records.Record{
		records.NewPartitionChange(records.ZeroUUID, 0),
		new(records.RegisterBroker), new(records.UnregisterBroker), new(records.Topic),
		new(records.Partition), new(records.Config), new(records.FenceBroker),
		new(records.UnfenceBroker), new(records.RemoveTopic), new(records.DelegationToken),
		new(records.UserScramCredential), new(records.FeatureLevel), new(records.ClientQuota),
		new(records.ProducerIDs), new(records.BrokerRegistrationChange), new(records.AccessControlEntry),
		new(records.RemoveAccessControlEntry), new(records.NoOp), new(records.ZkMigrationState),
		new(records.RemoveUserScramCredential), new(records.BeginTransaction), new(records.EndTransaction),
		new(records.AbortTransaction), new(records.RemoveDelegationToken), new(records.RegisterController),
		new(records.ClearELR), new(records.UnregisterController),
	} {
		if r.APIKey().String() == typeName {
			return r
		}
	}
	return nil
}

// sameJSON compares JSON values. Numbers are equal only if their text is.
func sameJSON(a, b []byte) bool {
	var values [2]any
	for i, text := range [][]byte{a, b} {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if d.Decode(&values[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(values[0], values[1])
}
