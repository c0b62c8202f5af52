package httpapi

// This file has the parameter include, with which a caller asks for what only the brokers know: sizes and effective configs.
// Without it, a read asks no broker. What no broker has told is null, and the response says why. In the list of topics,
// the parameter can also add the configs that the metadata stores.

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/internal/rest"
	"yakt/wire/minrate"
)

// The values of the parameter include.
const (
	includeSizes   = "sizes"
	includeDisks   = "disks"
	includeConfigs = "effectiveConfigs"
	includeStored  = "configs"
)

// includeParameter describes the parameter for a route that accepts some of its values.
func includeParameter(accepted ...string) param {
	description := "What to add to the response, with commas. `sizes` needs the permission Describe on the cluster."
	if slices.Contains(accepted, includeDisks) {
		description += " `disks` has the sizes too, and needs the same."
	}
	if slices.Contains(accepted, includeConfigs) {
		description += " `effectiveConfigs` needs DescribeConfigs."
	}
	if slices.Contains(accepted, includeStored) {
		description += " `configs` needs DescribeConfigs on each topic, and is null without it."
	}
	return param{name: "include", description: description, schema: rest.CommaSeparated("(" + strings.Join(accepted, "|") + ")")}
}

// inclusion says what a caller has asked for.
type inclusion struct{ sizes, disks, configs, stored bool }

// parseInclude reads the parameter that includeParameter describes.
func parseInclude(r *http.Request, accepted ...string) (inclusion, *rest.Problem) {
	parameters := r.URL.Query()
	if !parameters.Has("include") {
		return inclusion{}, nil
	}

	values := strings.Split(parameters.Get("include"), ",")
	for _, value := range values {
		if !slices.Contains(accepted, value) {
			return inclusion{}, rest.BadRequest("This route cannot include %s; use %s.", rest.Quoted(value), strings.Join(accepted, " or "))
		}
	}
	disks := slices.Contains(values, includeDisks)
	return inclusion{
		sizes:   disks || slices.Contains(values, includeSizes),
		disks:   disks,
		configs: slices.Contains(values, includeConfigs),
		stored:  slices.Contains(values, includeStored),
	}, nil
}

// asksBrokers reports whether a read needs answers of the brokers.
func asksBrokers(r *http.Request) bool {
	if strings.TrimSuffix(r.URL.Path, "/") == disksPath {
		return true
	}
	if r.URL.RawQuery == "" {
		return false
	}
	order, _ := parseTopicOrder(r)
	included, _ := parseInclude(r, includeSizes, includeDisks, includeConfigs, includeStored)
	return included.sizes || included.configs || order.column == "size"
}

// tryActiveController lets the active controller answer a read that has reached a standby, with the permissions of its caller.
// Only that node queries the brokers' logs, or each controller would block handlers of a broker whose disk hangs. If it does
// not answer, the standby still has the metadata to show.
func (s *Server) tryActiveController(w http.ResponseWriter, r *http.Request) (answered bool) {
	if s.config.Admin == nil || s.config.Admin.Active() {
		return false
	}
	// The leader believes the principal of a forwarded request, and this node may not know that the user was deleted.
	if s.isOutdated() {
		return false
	}

	ctx, cancel := minrate.WithTimeout(r.Context(), s.config.CommitTimeout)
	defer cancel()
	failure, _ := s.forward(w, r.WithContext(ctx), nil)
	return failure == nil
}

// checkInclusion returns a problem unless the caller has the permissions of Kafka's DescribeLogDirs and DescribeConfigs, as
// far as it has asked for their results. configsOf is the resource whose configs those are.
func (s *Server) checkInclusion(r *http.Request, included inclusion, configsOf access.Resource) *rest.Problem {
	if included.sizes {
		if p := s.checkPermission(r, access.Describe, access.Cluster); p != nil {
			return p
		}
	}
	if included.configs {
		return s.checkPermission(r, access.DescribeConfigs, configsOf)
	}
	return nil
}

// askConfigs asks some brokers for their configs. whyUnknown is empty if all have answered.
func (s *Server) askConfigs(r *http.Request, v viewer, brokers []int32) (_ report.ConfigAnswers, whyUnknown string) {
	if s.config.Admin == nil {
		return report.ConfigAnswers{}, shadowAsksNoBroker
	}
	answers := s.config.Admin.BrokerConfigs(r.Context(), brokers)

	silent := slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool {
		_, answered := answers.Configs[id]
		return answered
	})

	// The reasons name the brokers' states, their addresses and the controller's settings, which a tenant may not see.
	if len(silent) > 0 && !v.may(access.Describe, access.Cluster) {
		return *answers, "The controller cannot query all brokers of the topic. The reason needs the permission Describe on the cluster."
	}
	return *answers, whyNoAnswers(v.image, silent, answers.Failures)
}

// shadowAsksNoBroker is the reason why everything is unknown on a server without Config.Admin.
const shadowAsksNoBroker = "A shadow does not query the brokers; use Kafka's tools."

// whyNoAnswers says in sentences why some brokers have not answered. Those with the same reason share a sentence.
func whyNoAnswers(img *image.Image, brokers []int32, failures map[int32]string) string {
	const maxReasons = 5

	var reasons []string
	idsByReason := map[string][]string{}
	hasDummy := false
	for _, id := range brokers {
		if b, registered := img.Broker(id); registered && b.Manual() {
			hasDummy = true
			continue
		}
		reason := whyNoAnswer(img, id, failures)
		if idsByReason[reason] == nil {
			reasons = append(reasons, reason)
		}
		idsByReason[reason] = append(idsByReason[reason], idText(id))
	}

	var sentences []string
	if hasDummy {
		sentences = append(sentences, "Dummy brokers have no sizes or configs.")
	}
	for _, reason := range reasons[:min(len(reasons), maxReasons)] {
		ids := idsByReason[reason]
		sentence := fmt.Sprintf("Broker %s: %s.", ids[0], reason)
		if len(ids) > 1 {
			sentence = fmt.Sprintf("Brokers %s have not answered, each because %s.", strings.Join(ids, ", "), reason)
		}
		sentences = append(sentences, sentence)
	}
	if len(reasons) > maxReasons {
		sentences = append(sentences, "More brokers have not answered, for other reasons.")
	}
	return strings.Join(sentences, " ")
}

// whyNoAnswer says why a real broker has not answered, as the end of a sentence.
func whyNoAnswer(img *image.Image, broker int32, failures map[int32]string) string {
	b, registered := img.Broker(broker)
	switch {
	case !registered:
		return "it is not registered"
	case b.Fenced:
		return "it is fenced"
	case failures[broker] != "":
		return strings.TrimSuffix(failures[broker], ".")
	default:
		return "it was not known to be healthy when the brokers were asked"
	}
}

// brokersOf returns the brokers that hold the replicas of some topics, in ascending order.
func brokersOf(topics ...*image.Topic) []int32 {
	ids := map[int32]bool{}
	for _, t := range topics {
		for _, p := range t.Partitions() {
			for _, id := range p.Replicas {
				ids[id] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(ids))
}
