package plan

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// configResource identifies a resource with configs, such as a topic.
type configResource struct {
	kind int8
	name string
}

// configChange is the new value of one config. Nil deletes it.
type configChange struct {
	key   string
	value *string
}

// IncrementalAlterConfigs (v0–1, KIP-339) sets and deletes configs, and changes elements of lists.
//
// The plan accepts or refuses each resource as a whole, independently of the others. If a key is
// repeated, the last entry counts. A null value deletes the config. A null to append and an unknown
// operation are refused. They end the active controller of Apache Kafka 4.3.0.
func IncrementalAlterConfigs(v *View, req *kmsg.IncrementalAlterConfigsRequest) Result {
	resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	resources := make([]configResource, len(req.Resources))
	for i, r := range req.Resources {
		resources[i] = configResource{int8(r.ResourceType), r.ResourceName}
	}
	answers, recs := v.alterConfigs(resources, func(i int) ([]configChange, *Refusal) {
		return v.incrementalChanges(resources[i], req.Resources[i].Configs)
	})
	for _, a := range answers {
		out := kmsg.NewIncrementalAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = kmsg.ConfigResourceType(a.kind), a.name
		out.ErrorCode, out.ErrorMessage = a.refusal.codeAndMessage()
		resp.Resources = append(resp.Resources, out)
	}
	if req.ValidateOnly {
		recs = nil
	}
	return Result{Response: resp, Records: recs}
}

// AlterConfigs (v0–2) replaces all configs of resources and deletes those that the request omits.
//
// It loses concurrent changes of other clients. So clients since 2.3 prefer the incremental
// request.
func AlterConfigs(v *View, req *kmsg.AlterConfigsRequest) Result {
	resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	resources := make([]configResource, len(req.Resources))
	for i, r := range req.Resources {
		resources[i] = configResource{int8(r.ResourceType), r.ResourceName}
	}
	answers, recs := v.alterConfigs(resources, func(i int) ([]configChange, *Refusal) {
		return v.replacingChanges(resources[i], req.Resources[i].Configs), nil
	})
	for _, a := range answers {
		out := kmsg.NewAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = kmsg.ConfigResourceType(a.kind), a.name
		out.ErrorCode, out.ErrorMessage = a.refusal.codeAndMessage()
		resp.Resources = append(resp.Resources, out)
	}
	if req.ValidateOnly {
		recs = nil
	}
	return Result{Response: resp, Records: recs}
}

// configAnswer is the answer for one resource. refusal is nil if the request changes it.
type configAnswer struct {
	configResource
	refusal *Refusal
}

// alterConfigs returns one answer for each resource and the records of all changes. changes returns
// the requested changes of the resource at an index.
func (v *View) alterConfigs(
	resources []configResource, changes func(int) ([]configChange, *Refusal),
) ([]configAnswer, []records.Record) {
	times := make(map[configResource]int, len(resources)) // 0: answered
	for _, r := range resources {
		times[r]++
	}
	var answers []configAnswer
	var recs []records.Record
	for i, r := range resources {
		switch n := times[r]; {
		case n == 0:
		case n > 1 && knownConfigs(r.kind):
			answers = append(answers, configAnswer{r, repeated("resource")})
			times[r] = 0
		default:
			altered, refused := v.alterResource(r, func() ([]configChange, *Refusal) { return changes(i) })
			answers = append(answers, configAnswer{r, refused})
			recs = append(recs, altered...)
		}
	}
	recs = append(recs, v.clearELR(recs)...)
	if excess := checkRecordCount(recs); excess != nil {
		answers = nil
		for _, r := range slices.Compact(slices.Clone(resources)) {
			answers = append(answers, configAnswer{r, excess})
		}
		return answers, nil
	}
	return answers, recs
}

// knownConfigs reports whether the metadata log stores configs of this resource type.
func knownConfigs(kind int8) bool {
	switch kind {
	case image.ConfigTopic, image.ConfigBroker, image.ConfigGroup, image.ConfigClientMetrics:
		return true
	}
	return false
}

// alterResource returns the records that change one resource. Like Apache Kafka, it checks the
// requested changes before it looks for the resource.
func (v *View) alterResource(
	r configResource, changes func() ([]configChange, *Refusal),
) ([]records.Record, *Refusal) {
	switch {
	case r.kind == image.ConfigLogger:
		return nil, refuse(kerr.InvalidRequest,
			"Controllers cannot change log levels at run time; for the loggers of a broker, ask that broker.")
	case !knownConfigs(r.kind):
		return nil, refuse(kerr.UnsupportedVersion,
			"Resource type %d is unknown; use topic (%d), broker (%d), client metrics (%d) or group (%d).",
			r.kind, image.ConfigTopic, image.ConfigBroker, image.ConfigClientMetrics, image.ConfigGroup)
	case len(r.name) > configs.MaxValue || !utf8.ValidString(r.name):
		return nil, refuse(kerr.InvalidRequest,
			"The resource name must be UTF-8 of at most %d bytes.", configs.MaxValue)
	}
	if denied := v.needs(access.AlterConfigs, access.ConfigsOf(r.kind, r.name)); denied != nil {
		return nil, denied
	}
	asked, refused := changes()
	if refused != nil {
		return nil, refused
	}
	for i, c := range asked {
		if c.value != nil {
			asked[i].value = new(storedValue(r.kind, c.key, *c.value))
		}
	}

	was := maps.Collect(v.Image.Configs(r.kind, r.name))
	set := maps.Clone(was)
	var recs []records.Record
	for _, c := range asked {
		if refused := v.checkChange(r, c); refused != nil {
			return nil, refused
		}
		old, found := was[c.key]
		same := found && c.value != nil && *c.value == old || !found && c.value == nil
		if c.value == nil {
			delete(set, c.key)
		} else {
			set[c.key] = *c.value
		}
		// Brokers reload a keystore when its config is written, even with the same value
		// (KAFKA-14136).
		if !same || r.kind == image.ConfigBroker {
			recs = append(recs, &records.Config{
				ResourceType: r.kind, ResourceName: r.name, Name: c.key, Value: c.value,
			})
		}
	}
	if refused := v.checkResourceConfigs(r, asked, set, was); refused != nil {
		return nil, refused
	}
	return recs, nil
}

// incrementalChanges converts a resource's operations into new values, by key.
func (v *View) incrementalChanges(
	r configResource, asked []kmsg.IncrementalAlterConfigsRequestResourceConfig,
) ([]configChange, *Refusal) {
	last := make(map[string]kmsg.IncrementalAlterConfigsRequestResourceConfig, len(asked))
	for _, c := range asked {
		last[c.Name] = c
	}
	out := make([]configChange, 0, len(last))
	for _, key := range slices.Sorted(maps.Keys(last)) {
		c := last[key]
		switch c.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			out = append(out, configChange{key, c.Value})
		case kmsg.IncrementalAlterConfigOpDelete:
			out = append(out, configChange{key, nil})
		case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
			value, refused := v.changedList(r, c)
			if refused != nil {
				return nil, refused
			}
			out = append(out, configChange{key, &value})
		default:
			return nil, refuse(kerr.InvalidRequest,
				"Operation %d on %s is unknown; use 0 (set), 1 (delete), 2 (append) or 3 (subtract).",
				c.Op, configs.Quote(key))
		}
	}
	return out, nil
}

// changedList returns the new value of a list after one append or subtract operation.
func (v *View) changedList(
	r configResource, c kmsg.IncrementalAlterConfigsRequestResourceConfig,
) (string, *Refusal) {
	defaultValue, isList := v.listConfig(r.kind, c.Name)
	switch {
	case !isList:
		return "", refuse(kerr.InvalidConfig, "%s is not a list; set it instead of appending or subtracting.",
			configs.Quote(c.Name))
	case c.Value == nil:
		return "", refuse(kerr.InvalidRequest,
			"The request has no elements to append to %[1]s or subtract from it; to clear %[1]s, delete it.", c.Name)
	}
	current, ok := v.Image.Config(r.kind, r.name, c.Name)
	if !ok {
		current = defaultValue
	}
	return alteredList(current, *c.Value, c.Op == kmsg.IncrementalAlterConfigOpAppend), nil
}

// listConfig returns the default of a list config, or false if the config is not a list. As in
// Apache Kafka, only topics and brokers have lists that can be appended to.
func (v *View) listConfig(kind int8, key string) (string, bool) {
	switch kind {
	case image.ConfigTopic:
		if d, ok := configs.TopicWith(v.Settings.Properties, key); ok && d.Type == kmsg.ConfigTypeList {
			return d.Default, true
		}
	case image.ConfigBroker:
		return configs.BrokerList(key)
	}
	return "", false
}

// alteredList adds the missing elements to a list, or removes the first occurrence of each element.
func alteredList(current, elements string, add bool) string {
	list := strings.FieldsFunc(current, func(r rune) bool { return r == ',' })
	for _, e := range strings.Split(elements, ",") {
		switch i := slices.Index(list, e); {
		case add && i < 0:
			list = append(list, e)
		case !add && i >= 0:
			list = slices.Delete(list, i, i+1)
		}
	}
	return strings.Join(list, ",")
}

// replacingChanges returns the changes that replace all configs of a resource. The new values come
// first, by key, then the deletions.
func (v *View) replacingChanges(r configResource, asked []kmsg.AlterConfigsRequestResourceConfig) []configChange {
	last := make(map[string]*string, len(asked))
	for _, c := range asked {
		last[c.Name] = c.Value
	}
	out := make([]configChange, 0, len(last))
	for _, key := range slices.Sorted(maps.Keys(last)) {
		out = append(out, configChange{key, last[key]})
	}
	for key := range v.Image.Configs(r.kind, r.name) {
		if _, ok := last[key]; !ok {
			out = append(out, configChange{key, nil})
		}
	}
	return out
}

// checkChange refuses a change of one config that is invalid on its own.
func (v *View) checkChange(r configResource, c configChange) *Refusal {
	if r.kind == image.ConfigBroker && c.key == configs.MinISR && v.Image.ELREnabled() {
		// ELR needs one value of min.insync.replicas for all brokers (KIP-966).
		switch {
		case r.name != "":
			return refuse(kerr.InvalidConfig,
				"%s cannot differ between brokers while eligible leader replicas are on; set it for all brokers.",
				c.key)
		case c.value == nil:
			return refuse(kerr.InvalidConfig,
				"%s cannot be removed while eligible leader replicas are on; set it to another value.", c.key)
		}
	}
	switch {
	case len(c.key) > configs.MaxValue || c.value != nil && len(*c.value) > configs.MaxValue:
		return refuse(kerr.InvalidConfig, "A config name or value is too long; use at most %d bytes.", configs.MaxValue)
	case !utf8.ValidString(c.key) || c.value != nil && !utf8.ValidString(*c.value):
		return refuse(kerr.InvalidConfig, "A config name or value is not valid text; use UTF-8.")
	}
	return nil
}

// clearELR returns the records that clear eligible leader replicas after a change of
// min.insync.replicas (KIP-966).
func (v *View) clearELR(altered []records.Record) []records.Record {
	if !v.Image.ELREnabled() {
		return nil
	}
	var out []records.Record
	for _, r := range altered {
		c, ok := r.(*records.Config)
		switch {
		case !ok || c.Name != configs.MinISR:
		case c.ResourceType == image.ConfigTopic, c.ResourceType == image.ConfigBroker && c.ResourceName == "":
			out = append(out, &records.ClearELR{TopicName: c.ResourceName}) // no name: all topics
		}
	}
	return out
}

// checkResourceConfigs refuses an invalid set of configs for a resource. was is the previous set.
func (v *View) checkResourceConfigs(r configResource, asked []configChange, set, was map[string]string) *Refusal {
	// The log can hold configs that Kafka has removed, or values that an older release allowed. They
	// must not block other changes, so they count only if the request changes them.
	maps.DeleteFunc(set, func(key, value string) bool {
		old, found := was[key]
		return found && old == value && !validAlone(r.kind, key, value)
	})
	switch r.kind {
	case image.ConfigTopic:
		return v.checkTopic(r.name, set, was)
	case image.ConfigBroker:
		return v.checkNodeConfigs(r.name, asked, was)
	case image.ConfigGroup:
		return v.checkGroup(r.name, set, was)
	}
	return checkClientMetrics(r.name, set, was)
}

// validAlone reports whether a config of a topic or group is known, and has a value in its range.
// Rules between configs need such values. Other resources have no such rules.
func validAlone(kind int8, key, value string) bool {
	find := configs.Topic
	switch kind {
	case image.ConfigTopic:
	case image.ConfigGroup:
		find = configs.Group
	default:
		return true
	}
	d, ok := find(key)
	return ok && d.Check(value) == ""
}

// changedKeys returns the keys of a set that are new or have another value, in order.
func changedKeys(set, was map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(set)), func(key string) bool {
		old, found := was[key]
		return found && old == set[key]
	})
}

func (v *View) checkTopic(name string, set, was map[string]string) *Refusal {
	if name == "" {
		return refuse(kerr.InvalidRequest,
			"The request names no topic; for all topics, set the default of all brokers.")
	}
	if err := image.CheckTopicName(name); err != nil {
		return invalidTopicName(err)
	}
	if r := v.checkTopicConfigs(set, was); r != nil {
		return r
	}
	if _, ok := v.Image.TopicByName(name); !ok {
		return unknownTopic(name)
	}
	return nil
}

// checkGroup refuses invalid configs of a group. Their limits are properties of this controller.
func (v *View) checkGroup(name string, set, was map[string]string) *Refusal {
	if name == "" {
		return refuse(kerr.InvalidRequest,
			"The request names no group; for all groups, set a group.* config of all brokers.")
	}
	for _, key := range changedKeys(set, was) {
		d, ok := configs.GroupWith(v.Settings.Properties, key)
		if !ok {
			return refuse(kerr.InvalidConfig, unknownConfig, "group", configs.Quote(key), configs.PropertyExtraGroupConfigs)
		}
		if wrong := d.Check(set[key]); wrong != "" {
			return refuse(kerr.InvalidConfig, "%s", wrong)
		}
		if key == configs.StreamsAssignor {
			if r := v.checkStreamsAssignor(set[key]); r != nil {
				return r
			}
		}
		for _, bound := range configs.GroupBounds(key) {
			parsed, _ := d.Parse(set[key])
			limit := v.propertyNumber(bound.Property, bound.Default)
			value := parsed.(int64)
			switch {
			case bound.Above && value > limit:
				return refuse(kerr.InvalidConfig, aboveLimit, key, value, bound.Property, limit)
			case !bound.Above && value < limit:
				return refuse(kerr.InvalidConfig, belowLimit, key, value, bound.Property, limit)
			}
		}
	}
	for _, kind := range configs.GroupSessions {
		session := kind + ".session.timeout.ms"
		heartbeat := kind + ".heartbeat.interval.ms"
		timeout := v.groupNumber(set, session)
		interval := v.groupNumber(set, heartbeat)
		if timeout <= interval {
			return refuse(kerr.InvalidConfig, "%s (%d) must be above %s (%d); raise the first or lower the second.",
				session, timeout, heartbeat, interval)
		}
	}
	return nil
}

// checkStreamsAssignor refuses an assignor for streams groups (KIP-1071) that this controller's
// properties do not list. They can also list classes. Only brokers know the short names of those, so
// any name is valid then, except that of a class itself.
func (v *View) checkStreamsAssignor(name string) *Refusal {
	known := false
	for listed := range strings.SplitSeq(cmp.Or(v.Settings.Properties[configs.PropertyStreamsAssignors], "sticky"), ",") {
		isClass, same := strings.Contains(listed, "."), strings.TrimSpace(listed) == strings.TrimSpace(name)
		if isClass && same {
			return refuse(kerr.InvalidConfig, "%s cannot be %s: that is a class; use the short name of its assignor.",
				configs.StreamsAssignor, configs.Quote(name))
		}
		known = known || isClass || same
	}
	if !known {
		return refuse(kerr.InvalidConfig, "%s cannot be %s: add that name to %s first, or use one from there.",
			configs.StreamsAssignor, configs.Quote(name), configs.PropertyStreamsAssignors)
	}
	return nil
}

// groupNumber returns the effective value of a group's config. The set must be valid.
func (v *View) groupNumber(set map[string]string, key string) int64 {
	d, _ := configs.Group(key)
	if value, ok := set[key]; ok {
		parsed, _ := d.Parse(value)
		return parsed.(int64)
	}
	defaultValue, _ := strconv.ParseInt(d.Default, 10, 64)
	return v.propertyNumber(d.Synonyms[0].Name, defaultValue)
}

// propertyNumber returns a property of this controller, or the default if it is missing or invalid.
func (v *View) propertyNumber(name string, defaultValue int64) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(v.Settings.Properties[name]), 10, 64)
	if err != nil {
		return defaultValue
	}
	return n
}

// checkClientMetrics refuses an invalid subscription to client metrics (KIP-714).
func checkClientMetrics(name string, set, was map[string]string) *Refusal {
	if name == "" {
		return refuse(kerr.InvalidRequest, "The client metrics subscription has no name; add one.")
	}
	for _, key := range changedKeys(set, was) {
		d, ok := configs.ClientMetrics(key)
		if !ok {
			return refuse(kerr.InvalidRequest,
				"There is no client metrics config %s; use interval.ms, match or metrics.", configs.Quote(key))
		}
		if wrong := d.Check(set[key]); wrong != "" {
			return refuse(kerr.InvalidConfig, "%s", wrong)
		}
		switch value, _ := d.Parse(set[key]); key {
		case configs.MetricsInterval:
			if n := value.(int64); n < configs.MinMetricsInterval || n > configs.MaxMetricsInterval {
				return refuse(kerr.InvalidRequest, "%s cannot be %d; use %d to %d (one hour).",
					key, n, configs.MinMetricsInterval, configs.MaxMetricsInterval)
			}
		case configs.MetricsMatch:
			for _, selector := range value.([]string) {
				if wrong := configs.CheckMatch(selector); wrong != "" {
					return refuse(kerr.InvalidConfig, "%s", wrong)
				}
			}
		}
	}
	return nil
}
