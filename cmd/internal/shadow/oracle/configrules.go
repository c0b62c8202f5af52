package oracle

// This file has the rules for configs.

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

// requestedConfigs returns what the request sets or deletes for the subject.
func (d dispute) requestedConfigs() []records.Config {
	var all []records.Config
	add := func(kind kmsg.ConfigResourceType, resource, key string, value *string) {
		if configsSubject(int8(kind), resource) == d.subject {
			all = append(all, records.Config{ResourceType: int8(kind), ResourceName: resource, Name: key, Value: value})
		}
	}

	switch req := d.Request.(type) {
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, r := range req.Resources {
			for _, c := range r.Configs {
				if c.Op == kmsg.IncrementalAlterConfigOpDelete {
					c.Value = nil
				}
				add(r.ResourceType, r.ResourceName, c.Name, c.Value)
			}
		}
	case *kmsg.CreateTopicsRequest:
		for _, t := range req.Topics {
			for _, c := range t.Configs {
				add(kmsg.ConfigResourceTypeTopic, t.Topic, c.Name, c.Value)
			}
		}
	case *kmsg.AlterConfigsRequest:
		for _, r := range req.Resources {
			for key := range d.Before.Configs(int8(r.ResourceType), r.ResourceName) {
				add(r.ResourceType, r.ResourceName, key, nil) // This request replaces all configs.
			}
			for _, c := range r.Configs {
				add(r.ResourceType, r.ResourceName, c.Name, c.Value)
			}
		}
	}
	return all
}

func configuresController(d dispute) bool {
	wouldBeIgnored := func(c records.Config) bool {
		id, err := strconv.ParseInt(c.ResourceName, 10, 32)
		forController := c.ResourceType == image.ConfigBroker && err == nil && d.Settings.ControllerIDs(int32(id))
		return forController && c.Value != nil && !configs.ControllerApplies(c.Name)
	}
	return d.onlyYAKtRefuses(kerr.InvalidConfig) && slices.ContainsFunc(d.requestedConfigs(), wouldBeIgnored)
}

// setsOwnLogLevel: Apache's controller has loggers, so it changes one, or finds fault with its name or level.
func setsOwnLogLevel(d dispute, req *kmsg.IncrementalAlterConfigsRequest) bool {
	isDisputedLogger := func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
		id, err := strconv.ParseInt(r.ResourceName, 10, 32)
		return d.subject == configsSubject(image.ConfigLogger, r.ResourceName) && err == nil && d.Settings.ControllerIDs(int32(id))
	}
	return d.yaktError == kerr.InvalidRequest && slices.ContainsFunc(req.Resources, isDisputedLogger)
}

// needsCheckByBroker: a broker would refuse the value, or its answer depends on its own state. The tests of package configs
// compare both lists with a real broker.
func needsCheckByBroker(d dispute) bool {
	doubtful := func(c records.Config) bool {
		invalid := c.Value != nil && configs.CheckDynamic(c.Name, *c.Value, c.ResourceName == "") != ""
		limitsLocalRetention := c.Name == "log.retention.ms" || c.Name == "log.retention.bytes"
		return c.ResourceType == image.ConfigBroker && (invalid || limitsLocalRetention || configs.NeedsBroker(c.Name))
	}
	return d.onlyYAKtRefuses(kerr.InvalidConfig) && (slices.ContainsFunc(d.requestedConfigs(), doubtful) || appendsEmptyElement(d))
}

// appendsEmptyElement reports whether the request appends nothing to a list of a broker. That value is valid by itself, but
// the list then has an empty element.
func appendsEmptyElement(d dispute) bool {
	req, isIncremental := d.Request.(*kmsg.IncrementalAlterConfigsRequest)
	if !isIncremental {
		return false
	}

	appendsEmpty := func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
		return c.Op == kmsg.IncrementalAlterConfigOpAppend && c.Value != nil && strings.TrimSpace(*c.Value) == ""
	}
	return slices.ContainsFunc(req.Resources, func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
		isSubject := r.ResourceType == kmsg.ConfigResourceTypeBroker && configsSubject(image.ConfigBroker, r.ResourceName) == d.subject
		return isSubject && slices.ContainsFunc(r.Configs, appendsEmpty)
	})
}

func cordonsNothing(d dispute) bool {
	isBlank := func(c records.Config) bool {
		return c.Name == "cordoned.log.dirs" && c.Value != nil && strings.TrimSpace(*c.Value) == ""
	}
	onlyYAKtAccepts := d.apacheError == kerr.InvalidConfig && d.yaktError == nil
	return onlyYAKtAccepts && slices.ContainsFunc(d.requestedConfigs(), isBlank) && d.storesOnlyRequestedConfigs()
}

// storesOnlyRequestedConfigs reports whether each config that YAKt writes for the subject has a value from the request. In a
// list, earlier elements may remain.
func (d dispute) storesOnlyRequestedConfigs() bool {
	requested := d.requestedConfigs()
	for _, record := range d.YAKt.Records {
		r, isConfig := record.(*records.Config)
		if !isConfig || configsSubject(r.ResourceType, r.ResourceName) != d.subject {
			continue
		}

		earlier, _ := d.Before.Config(r.ResourceType, r.ResourceName, r.Name)
		explains := func(c records.Config) bool {
			if c.Name != r.Name || (c.Value == nil) != (r.Value == nil) {
				return false
			}
			return r.Value == nil || len(collections.Without(elementsOf(*r.Value), elementsOf(earlier+","+*c.Value)...)) == 0
		}
		if !slices.ContainsFunc(requested, explains) {
			return false
		}
	}
	return true
}

func throttlesHugeID(d dispute) bool {
	isHuge := func(id string) bool {
		_, err := strconv.ParseInt(id, 10, 32)
		return errors.Is(err, strconv.ErrRange)
	}
	hasHugeID := func(c records.Config) bool {
		if !strings.HasSuffix(c.Name, ".throttled.replicas") || c.Value == nil {
			return false
		}
		ids := strings.FieldsFunc(*c.Value, func(r rune) bool { return r < '0' || r > '9' })
		return slices.ContainsFunc(ids, isHuge)
	}
	return d.yaktError == kerr.InvalidConfig && slices.ContainsFunc(d.requestedConfigs(), hasHugeID)
}

// hasExoticNumber: Java also reads hexadecimal fractions, NaN, and the digits of other scripts.
func hasExoticNumber(d dispute) bool {
	isOtherDigit := func(r rune) bool { return r > unicode.MaxASCII && unicode.IsDigit(r) }
	isExotic := func(c records.Config) bool {
		if c.Value == nil {
			return false
		}
		number := strings.TrimLeft(strings.ToLower(withoutBlanks(*c.Value)), "+-")
		return strings.HasPrefix(number, "0x") || number == "nan" || strings.ContainsFunc(number, isOtherDigit)
	}
	return d.yaktError == kerr.InvalidConfig && slices.ContainsFunc(d.requestedConfigs(), isExotic)
}

// namesNoNode: no node would read these configs, which YAKt checks before their values.
func namesNoNode(d dispute) bool {
	requested := d.requestedConfigs()
	if len(requested) == 0 || requested[0].ResourceType != image.ConfigBroker || requested[0].ResourceName == "" {
		return false
	}

	name := requested[0].ResourceName
	id, _ := strconv.Atoi(name)
	if d.yaktError == kerr.InvalidRequest {
		return id < 0 || name != strconv.Itoa(id)
	}
	_, registered := d.Before.Broker(int32(id))
	return d.yaktError == kerr.BrokerIDNotRegistered && d.apacheError == kerr.InvalidConfig && !registered
}

const ruleSpelling = "replication throttles, numbers in group configs"

// explainConfig returns the rule by which the controllers store a config differently, or nil.
func (c *comparison) explainConfig(r *records.Config) []string {
	if c.storesWaitingAssignments(r) {
		return []string{ruleNewDisk}
	}
	if c.keepsBrokersMinISR(r) {
		return []string{ruleELROn}
	}
	if c.maintainsAutomaticMinISR(r) {
		return []string{ruleAutomaticMinISR}
	}
	if c.endsGrowth(r) {
		return []string{ruleAutomaticFactor}
	}

	apache, inApache := c.apache.Config(r.ResourceType, r.ResourceName, r.Name)
	yakt, inYAKt := c.yakt.Config(r.ResourceType, r.ResourceName, r.Name)
	isThrottle := strings.Contains(r.Name, ".replication.throttled.") || r.Name == "replica.alter.log.dirs.io.max.bytes.per.second"
	isGroupNumber := r.ResourceType == image.ConfigGroup && len(configs.GroupBounds(r.Name)) > 0
	if (isThrottle || isGroupNumber) && inApache && inYAKt && yakt == withoutBlanks(apache) {
		return []string{ruleSpelling}
	}
	return nil
}

// storesWaitingAssignments reports whether a record is the one in which YAKt keeps the sender's assignments until their partitions
// have leaders. It may only appear if the request has such an assignment.
func (c *comparison) storesWaitingAssignments(r *records.Config) bool {
	req, assigns := c.Request.(*kmsg.AssignReplicasToDirsRequest)
	if !assigns || !isOwnState(c.Before, r) || !strings.Contains(r.Name, fmt.Sprintf(".deferred.%d.%d.", req.BrokerID, req.BrokerEpoch)) {
		return false
	}
	waits := func(place image.Place) bool { return c.assignmentWaits(place, req.BrokerID) }
	return slices.ContainsFunc(c.assignedPartitions(req), waits)
}

// isOwnState reports whether a record has state of YAKt that only looks like a config.
func isOwnState(img *image.Image, r *records.Config) bool {
	_, own := report.GoalOf(img, r)
	return own
}

// withoutBlanks returns a list without spaces and empty elements.
func withoutBlanks(list string) string { return strings.Join(elementsOf(list), ",") }

func elementsOf(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r <= ' ' })
}
