package brokerapis

// This file builds the response to a request that fails as a whole. Most responses have no error code of their own, or
// clients ignore it: they look for each partition or group that they have named, and for its error. kmsg has a type for each
// response, and no interface to fill one. But a response repeats the lists of its request, mostly under the same names, so
// reflection can build them all by one rule.

import (
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// keyFields are the fields by which a client recognizes an item of its request. The list of a request may also hold bare
// names or numbers. Each then goes into the first of these fields that has its type.
var keyFields = []string{"Group", "GroupID", "TransactionalID", "ProducerID", "Topic", "TopicID", "Partition"}

// offsetFields are the fields in which Kafka says -1 if there is no offset.
var offsetFields = []string{"Offset", "BaseOffset", "LowWatermark", "HighWatermark"}

// renamedLists has the request's name for each list that has another one in the response.
var renamedLists = map[string]string{"Groups": "GroupIDs", "TransactionStates": "TransactionalIDs"}

// maxItems limits the partitions, groups and other items of a request. An item of one byte gets an entry of a hundred, and
// these requests need no permission.
const maxItems = 20_000

// errTooManyItems is the error for a request beyond maxItems.
var errTooManyItems = fmt.Errorf("the request is meant for a broker, and has more than %d items", maxItems)

// countItems returns the number of entries in all lists of a request. It stops counting beyond maxItems.
func countItems(v reflect.Value) (count int) {
	switch v.Kind() {
	case reflect.Pointer:
		return countItems(v.Elem())
	case reflect.Struct:
		for _, field := range v.Fields() {
			count += countItems(field)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return 0 // These are records.
		}
		for i := 0; i < v.Len() && count <= maxItems; i++ {
			count += 1 + countItems(v.Index(i))
		}
	}
	return count
}

// failure is what each item of a response gets. The zero value is no error.
type failure struct {
	code    int16
	message *string
}

// newFailure returns the failure with an error, which may be nil.
func newFailure(err *kerr.Error, message string) failure {
	if err == nil {
		return failure{}
	}
	return failure{code: err.Code, message: &message}
}

// respondTo returns the response that has this failure for the whole request, and for each of its items.
func (f failure) respondTo(req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind()
	asked := reflect.ValueOf(req).Elem()

	// Only this request has a level that its response lacks.
	if byDirectory, ok := req.(*kmsg.AlterReplicaLogDirsRequest); ok {
		var all kmsg.AlterReplicaLogDirsRequestDir
		for _, dir := range byDirectory.Dirs {
			all.Topics = append(all.Topics, dir.Topics...)
		}
		asked = reflect.ValueOf(all)
	}

	f.fill(reflect.ValueOf(resp).Elem(), asked)
	return resp
}

// fill sets the error of a struct in a response, and gives each of its lists an entry for each item in the request's list.
func (f failure) fill(answer, asked reflect.Value) {
	setField(answer, "ErrorCode", reflect.ValueOf(f.code))
	setField(answer, "ErrorMessage", reflect.ValueOf(f.message))
	for _, name := range offsetFields {
		setField(answer, name, reflect.ValueOf(int64(-1)))
	}
	if asked.Kind() != reflect.Struct {
		return
	}

	for field, list := range answer.Fields() {
		if list.Kind() != reflect.Slice || field.Type.Elem().Kind() != reflect.Struct {
			continue
		}
		items := asked.FieldByName(field.Name)
		if !items.IsValid() {
			items = asked.FieldByName(renamedLists[field.Name])
		}
		if items.Kind() != reflect.Slice {
			continue
		}

		for _, item := range items.Seq2() {
			entry := reflect.New(field.Type.Elem())
			entry.Interface().(interface{ Default() }).Default()
			if copyKey(entry.Elem(), item) {
				f.fill(entry.Elem(), item)
				list.Set(reflect.Append(list, entry.Elem()))
			}
		}
	}
}

// copyKey names an item of the request in its entry. It returns false if the two have no key in common, as in a list that
// only happens to have the same name in both.
func copyKey(entry, item reflect.Value) (copied bool) {
	for _, name := range keyFields {
		if item.Kind() == reflect.Struct {
			copied = setField(entry, name, item.FieldByName(name)) || copied
		} else if setField(entry, name, item) {
			return true
		}
	}
	return copied
}

// setField sets a field of a struct, and reports whether it has one with that name and the type of the value.
func setField(target reflect.Value, name string, value reflect.Value) bool {
	field := target.FieldByName(name)
	if !field.IsValid() || !value.IsValid() || field.Type() != value.Type() {
		return false
	}
	field.Set(value)
	return true
}
