package plan

// This file plans the two requests that change configs, as Kafka's ConfigurationControlManager does. Both are first
// turned into a list of new values for each resource, and then take the same path: alterConfigs.
//
// The rules of each type of resource are in config_topics.go, config_brokers.go, config_groups.go and config_metrics.go.

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/errortext"
)

// configResource identifies a resource with configs, such as a topic.
type configResource struct {
	// kind is the type of the resource, such as image.ConfigTopic.
	kind int8
	// name is the name of the resource. For a broker it is the id, or empty for the defaults of all brokers.
	name string
}

// configChange is the new value of one config. Nil deletes it.
type configChange struct {
	key   string
	value *string
}

// configAnswer is the answer for one resource. It has no error if the request changes the resource.
type configAnswer struct {
	resource     configResource
	errorCode    int16
	errorMessage *string
}

// newConfigAnswer returns the answer for a resource. refused is nil for a success.
func newConfigAnswer(resource configResource, refused *Refusal, messages *errortext.Budget) configAnswer {
	code, message := refused.codeAndMessageWithin(messages)
	return configAnswer{resource: resource, errorCode: code, errorMessage: message}
}

// IncrementalAlterConfigs (v0–1, KIP-339) sets and deletes configs, and changes elements of lists.
//
// The plan accepts or refuses each resource as a whole, independently of the others. If a key is
// repeated, the last entry counts. A null value deletes the config. A null to append and an unknown
// operation are refused. They end the active controller of Apache Kafka 4.3.0.
func IncrementalAlterConfigs(v *View, req *kmsg.IncrementalAlterConfigsRequest) Result {
	resources := make([]configResource, len(req.Resources))
	for i, r := range req.Resources {
		resources[i] = configResource{kind: int8(r.ResourceType), name: r.ResourceName}
	}

	changesOf := func(i int) ([]configChange, *Refusal) {
		return v.incrementalChanges(resources[i], req.Resources[i].Configs)
	}
	answers, recs := v.alterConfigs(resources, changesOf)
	if req.ValidateOnly {
		recs = nil
	}

	resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	resp.Resources = slices.Grow(resp.Resources, len(answers))
	for _, answer := range answers {
		out := kmsg.NewIncrementalAlterConfigsResponseResource()
		out.ResourceType = kmsg.ConfigResourceType(answer.resource.kind)
		out.ResourceName = answer.resource.name
		out.ErrorCode, out.ErrorMessage = answer.errorCode, answer.errorMessage
		resp.Resources = append(resp.Resources, out)
	}
	return Result{Response: resp, Records: recs}
}

// AlterConfigs (v0–2) replaces all configs of resources and deletes those that the request omits.
//
// It loses concurrent changes of other clients. So clients since 2.3 prefer the incremental
// request.
func AlterConfigs(v *View, req *kmsg.AlterConfigsRequest) Result {
	resources := make([]configResource, len(req.Resources))
	for i, r := range req.Resources {
		resources[i] = configResource{kind: int8(r.ResourceType), name: r.ResourceName}
	}

	changesOf := func(i int) ([]configChange, *Refusal) {
		changes := v.replacingChanges(resources[i], req.Resources[i].Configs)
		return v.withoutEchoOfHold(resources[i], changes), nil
	}
	answers, recs := v.alterConfigs(resources, changesOf)
	if req.ValidateOnly {
		recs = nil
	}

	resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	resp.Resources = slices.Grow(resp.Resources, len(answers))
	for _, answer := range answers {
		out := kmsg.NewAlterConfigsResponseResource()
		out.ResourceType = kmsg.ConfigResourceType(answer.resource.kind)
		out.ResourceName = answer.resource.name
		out.ErrorCode, out.ErrorMessage = answer.errorCode, answer.errorMessage
		resp.Resources = append(resp.Resources, out)
	}
	return Result{Response: resp, Records: recs}
}

// alterConfigs returns one answer for each resource and the records of all changes.
//
// changesOf returns the requested changes of the resource at an index. It is a function because it can refuse, and
// that refusal must come after those about the resource and the caller's permission.
func (v *View) alterConfigs(
	resources []configResource, changesOf func(int) ([]configChange, *Refusal),
) ([]configAnswer, []records.Record) {
	// A repeated resource gets a single answer. Its count is then set to 0, so that its other entries are skipped.
	occurrences := make(map[configResource]int, len(resources))
	for _, resource := range resources {
		occurrences[resource]++
	}

	answers := make([]configAnswer, 0, len(resources))
	var messages errortext.Budget
	var recs []records.Record
	for i, resource := range resources {
		count := occurrences[resource]
		if count == 0 {
			continue
		}
		// A type without stored configs is refused for that reason instead, in each of its entries.
		if count > 1 && hasStoredConfigs(resource.kind) {
			answers = append(answers, newConfigAnswer(resource, repeated("resource"), &messages))
			occurrences[resource] = 0
			continue
		}

		changes := func() ([]configChange, *Refusal) { return changesOf(i) }
		resourceRecs, refused := v.alterResource(resource, changes)
		answers = append(answers, newConfigAnswer(resource, refused, &messages))
		recs = append(recs, resourceRecs...)
	}

	if tooLarge := checkRecordCount(slices.Concat(recs, v.clearELR(recs))); tooLarge != nil {
		return refuseConfigResources(resources, tooLarge), nil
	}
	recs, tooManyOffline := v.withEffectsOnELR(recs)
	if tooManyOffline != nil {
		return refuseConfigResources(resources, tooManyOffline), nil
	}
	return answers, recs
}

// refuseConfigResources answers all resources with one refusal. Equal entries that follow each other share an answer.
func refuseConfigResources(resources []configResource, refusal *Refusal) []configAnswer {
	var answers []configAnswer
	var messages errortext.Budget
	for _, resource := range slices.Compact(slices.Clone(resources)) {
		answers = append(answers, newConfigAnswer(resource, refusal, &messages))
	}
	return answers
}

// hasStoredConfigs reports whether the metadata log stores configs of this resource type.
func hasStoredConfigs(kind int8) bool {
	switch kind {
	case image.ConfigTopic, image.ConfigBroker, image.ConfigGroup, image.ConfigClientMetrics:
		return true
	}
	return false
}

// alterResource returns the records that change one resource. Like Apache Kafka, it checks the
// requested changes before it looks for the resource.
func (v *View) alterResource(
	resource configResource, requestedChanges func() ([]configChange, *Refusal),
) ([]records.Record, *Refusal) {
	if refused := checkConfigResource(resource); refused != nil {
		return nil, refused
	}
	if denied := v.needs(access.AlterConfigs, access.ConfigsOf(resource.kind, resource.name)); denied != nil {
		return nil, denied
	}

	changes, refused := requestedChanges()
	if refused != nil {
		return nil, refused
	}
	changes = v.withoutDeletionOfHold(resource, changes)

	// The checks and the records get each value as it will be stored, in a spelling that brokers can read.
	for i, change := range changes {
		if change.value != nil {
			changes[i].value = new(storedValue(resource.kind, change.key, *change.value))
		}
	}
	for _, change := range changes {
		if refused := v.checkConfigChange(resource, change); refused != nil {
			return nil, refused
		}
	}

	before := maps.Collect(v.Image.Configs(resource.kind, resource.name))
	after := configsAfter(before, changes)
	dropInvalidUnchangedConfigs(resource.kind, after, before)
	if refused := v.checkResourceConfigs(resource, changes, after, before); refused != nil {
		return nil, refused
	}
	recs := configChangeRecords(resource, changes, before)
	return append(recs, v.recordMinISRChoice(resource, changes)...), nil
}

// checkConfigResource refuses a resource whose configs the metadata log cannot store.
func checkConfigResource(resource configResource) *Refusal {
	switch {
	case resource.kind == image.ConfigLogger:
		return refuse(kerr.InvalidRequest,
			"Controllers cannot change log levels at run time; for the loggers of a broker, ask that broker.")
	case !hasStoredConfigs(resource.kind):
		return refuse(kerr.UnsupportedVersion,
			"Resource type %d is unknown; use topic (%d), broker (%d), client metrics (%d) or group (%d).",
			resource.kind, image.ConfigTopic, image.ConfigBroker, image.ConfigClientMetrics, image.ConfigGroup)
	case len(resource.name) > configs.MaxValue || !utf8.ValidString(resource.name):
		return refuse(kerr.InvalidRequest,
			"The resource name must be UTF-8 of at most %d bytes.", configs.MaxValue)
	}
	return nil
}

// configsAfter returns a copy of a resource's configs with the changes applied.
func configsAfter(before map[string]string, changes []configChange) map[string]string {
	after := maps.Clone(before)
	for _, change := range changes {
		if change.value == nil {
			delete(after, change.key)
		} else {
			after[change.key] = *change.value
		}
	}
	return after
}

// configChangeRecords returns a record for each change that has an effect.
func configChangeRecords(resource configResource, changes []configChange, before map[string]string) []records.Record {
	// Brokers reload a keystore when its config is written, even with the same value (KAFKA-14136).
	writeUnchanged := resource.kind == image.ConfigBroker

	var recs []records.Record
	for _, change := range changes {
		if writeUnchanged || change.differsFrom(before) {
			recs = append(recs, &records.Config{
				ResourceType: resource.kind, ResourceName: resource.name, Name: change.key, Value: change.value,
			})
		}
	}
	return recs
}

// differsFrom reports whether the change would alter these configs.
func (c configChange) differsFrom(before map[string]string) bool {
	old, isSet := before[c.key]
	if c.value == nil {
		return isSet
	}
	return !isSet || *c.value != old
}

// incrementalChanges converts a resource's operations into new values, sorted by key. Of several operations on one
// key, only the last counts.
func (v *View) incrementalChanges(
	resource configResource, operations []kmsg.IncrementalAlterConfigsRequestResourceConfig,
) ([]configChange, *Refusal) {
	lastByKey := make(map[string]kmsg.IncrementalAlterConfigsRequestResourceConfig, len(operations))
	for _, operation := range operations {
		lastByKey[operation.Name] = operation
	}

	changes := make([]configChange, 0, len(lastByKey))
	for _, key := range slices.Sorted(maps.Keys(lastByKey)) {
		operation := lastByKey[key]
		switch operation.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			changes = append(changes, configChange{key: key, value: operation.Value})
		case kmsg.IncrementalAlterConfigOpDelete:
			changes = append(changes, configChange{key: key, value: nil})
		case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
			list, refused := v.listConfigAfter(resource, operation)
			if refused != nil {
				return nil, refused
			}
			changes = append(changes, configChange{key: key, value: &list})
		default:
			return nil, refuse(kerr.InvalidRequest,
				"Operation %d on %s is unknown; use 0 (set), 1 (delete), 2 (append) or 3 (subtract).",
				operation.Op, configs.Quote(key))
		}
	}
	return changes, nil
}

// listConfigAfter returns the new value of a list after one append or subtract operation. If the resource does not
// set the config, the operation starts from its default.
func (v *View) listConfigAfter(
	resource configResource, operation kmsg.IncrementalAlterConfigsRequestResourceConfig,
) (string, *Refusal) {
	key := operation.Name
	defaultValue, isList := v.listConfigDefault(resource.kind, key)
	if !isList {
		return "", refuse(kerr.InvalidConfig, "%s is not a list; set it instead of appending or subtracting.",
			configs.Quote(key))
	}
	if operation.Value == nil {
		return "", refuse(kerr.InvalidRequest,
			"The request has no elements to append to %[1]s or subtract from it; to clear %[1]s, delete it.", key)
	}

	current, isSet := v.Image.Config(resource.kind, resource.name, key)
	if !isSet {
		current = defaultValue
	}
	add := operation.Op == kmsg.IncrementalAlterConfigOpAppend
	return alteredList(current, *operation.Value, add), nil
}

// listConfigDefault returns the default of a list config, or false if the config is not a list. As in
// Apache Kafka, only topics and brokers have lists that can be appended to.
func (v *View) listConfigDefault(kind int8, key string) (string, bool) {
	switch kind {
	case image.ConfigTopic:
		def, known := configs.TopicWith(v.Settings.Properties, key)
		if known && def.Type == kmsg.ConfigTypeList {
			return def.Default, true
		}
	case image.ConfigBroker:
		return configs.BrokerList(key)
	}
	return "", false
}

// alteredList adds the missing elements to a list, or removes the first occurrence of each element. All three lists
// have commas between their elements. Empty elements of the current list are dropped.
func alteredList(current, elements string, add bool) string {
	list := strings.FieldsFunc(current, func(r rune) bool { return r == ',' })

	// Like Java's String.split, ignore commas at the end.
	requested := strings.Split(elements, ",")
	for elements != "" && len(requested) > 0 && requested[len(requested)-1] == "" {
		requested = requested[:len(requested)-1]
	}

	for _, element := range requested {
		i := slices.Index(list, element)
		switch {
		case add && i < 0:
			list = append(list, element)
		case !add && i >= 0:
			list = slices.Delete(list, i, i+1)
		}
	}
	return strings.Join(list, ",")
}

// replacingChanges returns the changes that replace all configs of a resource. The new values come
// first, by key, then the deletions. Of several entries for one key, only the last counts.
func (v *View) replacingChanges(
	resource configResource, entries []kmsg.AlterConfigsRequestResourceConfig,
) []configChange {
	lastByKey := make(map[string]*string, len(entries))
	for _, entry := range entries {
		lastByKey[entry.Name] = entry.Value
	}

	changes := make([]configChange, 0, len(lastByKey))
	for _, key := range slices.Sorted(maps.Keys(lastByKey)) {
		changes = append(changes, configChange{key: key, value: lastByKey[key]})
	}

	for key := range v.Image.Configs(resource.kind, resource.name) {
		if _, requested := lastByKey[key]; !requested {
			changes = append(changes, configChange{key: key, value: nil})
		}
	}
	return changes
}

// checkConfigChange refuses a change of one config that is invalid on its own.
func (v *View) checkConfigChange(resource configResource, change configChange) *Refusal {
	// Eligible leader replicas need one value of min.insync.replicas for all brokers (KIP-966).
	isBrokerMinISR := resource.kind == image.ConfigBroker && change.key == configs.MinISR
	if isBrokerMinISR && v.Image.ELREnabled() {
		if resource.name != "" {
			return refuse(kerr.InvalidConfig,
				"%s cannot differ between brokers while eligible leader replicas (ELR) are enabled; set it for all brokers.",
				change.key)
		}
		if change.value == nil {
			return refuse(kerr.InvalidConfig,
				"%s cannot be removed while eligible leader replicas (ELR) are enabled; set it to another value.", change.key)
		}
	}

	// Brokers read the name and the value as UTF-8 strings with a 16-bit length.
	var value string
	if change.value != nil {
		value = *change.value
	}
	if len(change.key) > configs.MaxValue || len(value) > configs.MaxValue {
		return refuse(kerr.InvalidConfig, "A config name or value is too long; use at most %d bytes.", configs.MaxValue)
	}
	if !utf8.ValidString(change.key) || !utf8.ValidString(value) {
		return refuse(kerr.InvalidConfig, "A config name or value is not valid text; use UTF-8.")
	}
	return nil
}

// dropInvalidUnchangedConfigs hides some configs from the checks of a resource, by deleting them from after.
//
// The log can hold configs that Kafka has removed, or values that an older release allowed. They
// must not block other changes, so they count only if the request changes them.
func dropInvalidUnchangedConfigs(kind int8, after, before map[string]string) {
	maps.DeleteFunc(after, func(key, value string) bool {
		old, wasSet := before[key]
		unchanged := wasSet && old == value
		return unchanged && !isConfigValidAlone(kind, key, value)
	})
}

// isConfigValidAlone reports whether a config of a topic or group is known, and has a value in its range.
// Rules between configs need such values. Other resources have no such rules, so any config of theirs passes.
func isConfigValidAlone(kind int8, key, value string) bool {
	var def *configs.Def
	var known bool
	switch kind {
	case image.ConfigTopic:
		def, known = configs.Topic(key)
	case image.ConfigGroup:
		def, known = configs.Group(key)
	default:
		return true
	}
	return known && def.Check(value) == ""
}

// checkResourceConfigs applies the rules of the resource's type. after has the resource's configs with the changes,
// and before has them without.
func (v *View) checkResourceConfigs(
	resource configResource, changes []configChange, after, before map[string]string,
) *Refusal {
	switch resource.kind {
	case image.ConfigTopic:
		return v.checkExistingTopicConfigs(resource.name, after, before)
	case image.ConfigBroker:
		return v.checkNodeConfigs(resource.name, changes, before)
	case image.ConfigGroup:
		return v.checkGroupConfigs(resource.name, after, before)
	default: // checkConfigResource has refused all other types.
		return v.checkClientMetrics(resource.name, after, before)
	}
}

// changedConfigKeys returns the keys of the configs that are new or have another value, in order.
func changedConfigKeys(after, before map[string]string) []string {
	unchanged := func(key string) bool {
		old, wasSet := before[key]
		return wasSet && old == after[key]
	}
	keys := slices.Sorted(maps.Keys(after))
	return slices.DeleteFunc(keys, unchanged)
}
