package httpapi

// This file has the routes for the dynamic configs (KIP-226) of one broker, and for those that are the default of all
// brokers. Kafka stores both as configs of a broker resource, whose name is the id or empty.
//
// Reads show what the metadata stores, and nothing from a broker's properties file. Changes build Kafka's
// IncrementalAlterConfigs and pass it to the controller, which checks the permission, the broker and the values.

import (
	"maps"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
)

const (
	// alterConfigsVersion is the newest version of Kafka's IncrementalAlterConfigs.
	alterConfigsVersion = 1
	// allBrokers is the name of the resource that has the defaults of all brokers.
	allBrokers = ""
)

// configRoutes returns the routes of /v1/cluster/configs and /v1/brokers/{id}/configs.
func (s *Server) configRoutes() []route {
	id := param{name: "id", description: "The id of a broker, or of a controller.", schema: brokerIDSchema()}
	ofCluster := configResource{
		server: s,
		nameIn: func(*http.Request) (string, *rest.Problem) { return allBrokers, nil },
	}
	ofBroker := configResource{
		server: s,
		nameIn: func(r *http.Request) (string, *rest.Problem) {
			id, p := parseBrokerID(pathParameter(r, "id"))
			return idText(id), p
		},
	}
	return slices.Concat(
		ofCluster.routes("/v1/cluster/configs", "all brokers"),
		ofBroker.routes("/v1/brokers/{id}/configs", "one broker", id),
	)
}

// configResource serves the configs below one path.
type configResource struct {
	server *Server
	// nameIn returns the name of the broker resource that a request is about.
	nameIn func(*http.Request) (string, *rest.Problem)
}

// routes returns the three routes below a path. owner says in words whose configs they are.
func (c configResource) routes(path, owner string, inPath ...param) []route {
	const changeRule = "A change that only a broker can validate, such as a new key store, is refused. " +
		"It needs the permission AlterConfigs on the cluster."
	name := param{name: "name", description: "The config, such as log.retention.ms.", schema: rest.NonEmptyStringSchema()}
	return []route{{
		method:  "GET",
		pattern: path,
		summary: "List the dynamic configs of " + owner,
		description: "The list has only what is stored for " + owner + " in the metadata, and no value that is " +
			"inherited or comes from a properties file. It needs the permission DescribeConfigs on the cluster.",
		parameters: inPath,
		read:       c.list,
		responses:  jsonOf[api.DynamicConfigs](),
	}, {
		method:      "PATCH",
		pattern:     path,
		summary:     "Set or remove dynamic configs of " + owner,
		description: "If any config is refused, nothing changes. " + changeRule,
		parameters:  slices.Concat(inPath, []param{validateOnlyParameter()}),
		change:      changeBy(c.patch),
	}, {
		method:      "DELETE",
		pattern:     path + "/{name}",
		summary:     "Delete a dynamic config of " + owner,
		description: changeRule,
		parameters:  slices.Concat(inPath, []param{name, validateOnlyParameter()}),
		change:      changeBy(c.delete),
	}}
}

// list answers with the stored configs.
func (c configResource) list(w http.ResponseWriter, r *http.Request) error {
	resource, p := c.nameIn(r)
	if p != nil {
		return p
	}

	// The permission comes first, so that the response does not tell others whether the broker exists.
	v := c.server.viewerOf(r)
	stored := v.visibleConfigs(v.image, image.ConfigBroker, resource)
	if stored == nil {
		return c.server.deny(r, v.caller, access.DescribeConfigs, access.Cluster)
	}

	// An empty list must not hide a mistake in the id. Controllers have such configs too.
	if len(stored) == 0 && resource != allBrokers {
		id, _ := parseBrokerID(resource)
		_, isController := c.server.config.Voters().Address(id)
		if _, unknown := brokerNamed(v.image, resource); unknown != nil && !isController {
			return unknown
		}
	}

	rest.WriteJSON(w, http.StatusOK, api.DynamicConfigs{Configs: stored, Offset: v.image.EndOffset()})
	return nil
}

// patch sets and removes configs, all or nothing.
func (c configResource) patch(r *changeRequest, body api.PatchConfigsRequest) (api.ChangedConfigs, error) {
	resource, p := c.nameIn(r.Request)
	if p != nil {
		return api.ChangedConfigs{}, p
	}
	values, p := configTexts(body.Configs)
	if p != nil {
		return api.ChangedConfigs{}, p
	}
	if values == nil {
		return api.ChangedConfigs{}, rest.BadRequest("The body requests no change; add the field configs.")
	}
	if p := checkNoPlaceholder(values); p != nil {
		return api.ChangedConfigs{}, p
	}
	if err := c.alter(r, resource, values); err != nil {
		return api.ChangedConfigs{}, err
	}

	// Kafka's response has no offset. But the change is committed, so the present image contains it.
	after := c.server.viewerOf(r.Request)
	stored := after.visibleConfigs(after.image, image.ConfigBroker, resource)
	if r.validateOnly && stored != nil {
		public := func(name, value string) string { return query.PublicConfig(image.ConfigBroker, name, value) }
		applyPatch(stored, values, public)
	}
	return api.ChangedConfigs{
		Offset:     after.image.EndOffset(),
		Configs:    stored,
		Warnings:   configWarnings(resource, values),
		Validation: r.judged(func() []risks.Risk { return c.server.brokerConfigRisks(r, resource, values) }),
	}, nil
}

// configWarnings returns a warning for each config that is set, but that brokers ignore.
func configWarnings(resource string, values map[string]*string) (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		reason := configs.CheckBrokerKey(name, resource == allBrokers)
		if reason != "" && values[name] != nil {
			warnings = append(warnings, configs.Quote(name)+": "+reason)
		}
	}
	return warnings
}

// checkNoPlaceholder refuses the text that responses show instead of a secret, as the new value of that secret. A script
// that reads the configs, changes one and sends them all back would otherwise destroy it.
func checkNoPlaceholder(values map[string]*string) *rest.Problem {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		placeholder := query.PublicConfig(image.ConfigBroker, name, "") // It stays empty for a config that is no secret.
		if placeholder != "" && valueOr(values[name], "") == placeholder {
			return rest.BadRequest("The config %s is %s, which is only a placeholder for secrets in responses; "+
				"send the real value, or leave the config out.", rest.Quoted(name), rest.Quoted(placeholder))
		}
	}
	return nil
}

// delete removes one config.
func (c configResource) delete(r *changeRequest, _ noBody) (api.DeletedConfig, error) {
	resource, p := c.nameIn(r.Request)
	if p != nil {
		return api.DeletedConfig{}, p
	}
	name := pathParameter(r.Request, "name")

	before := c.server.viewerOf(r.Request)
	deleted := before.visibleConfigs(before.image, image.ConfigBroker, resource)
	maps.DeleteFunc(deleted, func(other, _ string) bool { return other != name })

	removal := map[string]*string{name: nil}
	if err := c.alter(r, resource, removal); err != nil {
		return api.DeletedConfig{}, err
	}
	offset := c.server.config.Controller.Image().EndOffset()
	judgement := r.judged(func() []risks.Risk { return c.server.brokerConfigRisks(r, resource, removal) })
	return api.DeletedConfig{Deleted: deleted, Offset: offset, Validation: judgement}, nil
}

// alter sends Kafka's request for one resource, and returns its error. A nil value removes the config.
func (c configResource) alter(r *changeRequest, resource string, values map[string]*string) error {
	entry := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: resource}
	for name, value := range values {
		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
		if value == nil {
			config.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		entry.Configs = append(entry.Configs, config)
	}

	req := &kmsg.IncrementalAlterConfigsRequest{Version: alterConfigsVersion, ValidateOnly: r.validateOnly}
	req.Resources = append(req.Resources, entry)
	resp, err := c.server.config.Controller.Handle(r.ctx, r.caller, req)
	if err != nil {
		return err
	}
	altered := resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
	return rest.KafkaError(altered.ErrorCode, altered.ErrorMessage)
}
