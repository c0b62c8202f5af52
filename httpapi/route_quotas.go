package httpapi

// This file has the routes of /v1/quotas: list, change and delete. A change builds Kafka's request (KIP-546) and passes it
// to the controller, which checks the permission, the entity and the values.
//
// Quotas belong to an *entity*: a user, a client id, a pair of the two, or an IP address. The query string names it,
// because a name can be any text. For the same reason, no name stands for the default of a type: that has a parameter of
// its own, such as defaultUser=true.

import (
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/lint"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
	"yakt/records"
)

// quotaRequestsVersion is the newest version of Kafka's DescribeClientQuotas and AlterClientQuotas.
const quotaRequestsVersion = 1

// quotaRoutes returns the routes of /v1/quotas.
func (s *Server) quotaRoutes() []route {
	const entityRule = "The parameters name exactly one entity: a user, a client id, a pair of the two, or an IP " +
		"address. It needs the permission AlterConfigs on the cluster."
	paging := pageParameters("Only entities with this text in a name.", rest.StringSchema())
	return []route{{
		method:  "GET",
		pattern: "/v1/quotas",
		summary: "List client quotas",
		description: "The list has each entity with the parts that the parameters name, so `user` also finds that " +
			"user's pairs with client ids. It needs the permission DescribeConfigs on the cluster.",
		parameters: slices.Concat(quotaEntityParameters(), []param{quotaAboutParameter()}, paging),
		read:       s.listQuotas,
		responses:  jsonOf[api.QuotaPage](),
	}, {
		method:      "PATCH",
		pattern:     "/v1/quotas",
		summary:     "Set or remove quotas of an entity",
		description: "If any quota is refused, nothing changes. " + entityRule,
		parameters:  append(quotaEntityParameters(), validateOnlyParameter()),
		change:      changeBy(s.patchQuotas),
	}, {
		method:      "DELETE",
		pattern:     "/v1/quotas",
		summary:     "Delete all quotas of an entity",
		description: entityRule,
		parameters:  append(quotaEntityParameters(), validateOnlyParameter()),
		change:      changeBy(s.deleteQuotas),
	}}
}

// quotaEntityTypes has the types of an entity's parts, sorted as the image has them.
var quotaEntityTypes = []struct {
	// inKafka is the type in Kafka's requests.
	inKafka string
	// byName is the parameter that names such a part, and asDefault the one that stands for the default.
	byName, asDefault string
	// inWords is what descriptions call the type.
	inWords string
}{
	{image.QuotaClientID, "clientId", "defaultClientId", "client id"},
	{image.QuotaIP, "ip", "defaultIp", "IP address"},
	{image.QuotaUser, "user", "defaultUser", "user"},
}

// quotaEntityParameters describes the parameters that parseQuotaEntity reads.
func quotaEntityParameters() []param {
	var all []param
	for _, t := range quotaEntityTypes {
		all = append(all, param{
			name:        t.byName,
			description: "The " + t.inWords + " of the entity, compared as text.",
			schema:      rest.NonEmptyStringSchema(),
		}, param{
			name:        t.asDefault,
			description: "If true, the entity has the default " + t.inWords + " instead of `" + t.byName + "`.",
			schema:      rest.BooleanSchema(),
		})
	}
	return all
}

// parseQuotaEntity returns the parts of an entity that a query string names, if any.
func parseQuotaEntity(query url.Values) ([]records.QuotaEntity, *rest.Problem) {
	var entity []records.QuotaEntity
	for _, t := range quotaEntityTypes {
		name, p := nameParameter(query, t.byName)
		if p != nil {
			return nil, p
		}
		isDefault, p := booleanParameter(query, t.asDefault, false)
		if p != nil {
			return nil, p
		}

		if name != nil && isDefault {
			return nil, rest.BadRequest("The parameters %s and %s exclude each other; give one.", t.byName, t.asDefault)
		}
		if name != nil || isDefault {
			entity = append(entity, records.QuotaEntity{Type: t.inKafka, Name: name})
		}
	}
	return entity, nil
}

func toEntity(parts []records.QuotaEntity) api.Entity {
	var e api.Entity
	for _, part := range parts {
		isDefault := part.Name == nil
		switch part.Type {
		case image.QuotaUser:
			e.User, e.DefaultUser = part.Name, isDefault
		case image.QuotaClientID:
			e.ClientID, e.DefaultClientID = part.Name, isDefault
		case image.QuotaIP:
			e.IP, e.DefaultIP = part.Name, isDefault
		}
	}
	return e
}

// listQuotas answers with one page of the entities that have some parts.
func (s *Server) listQuotas(w http.ResponseWriter, r *http.Request) error {
	asked, p := parsePage(r)
	if p != nil {
		return p
	}
	parts, p := parseQuotaEntity(r.URL.Query())
	if p != nil {
		return p
	}

	if p := s.checkPermission(r, access.DescribeConfigs, access.Cluster); p != nil {
		return p
	}
	if e := toEntity(parts); len(parts) > 1 && (e.IP != nil || e.DefaultIP) {
		return rest.BadRequest("An ip cannot be combined with a user or client-id; send two requests.")
	}

	subject := quotaSubjectOf(r.URL.Query().Get("about"))
	isSearched := func(part records.QuotaEntity) bool { return asked.matches(valueOr(part.Name, "")) }
	list := listing[image.Quota]{
		image:      s.config.Controller.Image(),
		candidates: (*image.Image).Quotas,
		matches: func(q *image.Quota) bool {
			return hasParts(q.Entity, parts) && slices.ContainsFunc(q.Entity, isSearched) && subject.selects(q.Entity)
		},
		fieldsOf: func(q *image.Quota) []string {
			e := toEntity(q.Entity)
			return []string{
				valueOr(e.IP, ""), strconv.FormatBool(e.DefaultIP),
				valueOr(e.User, ""), strconv.FormatBool(e.DefaultUser),
				valueOr(e.ClientID, ""), strconv.FormatBool(e.DefaultClientID),
			}
		},
	}
	quotas, position := s.quotaLists.page(r, list, asked)

	page := api.QuotaPage{Page: position, Entities: []api.EntityQuotas{}, Notes: subject.notes()}
	for _, q := range quotas {
		page.Entities = append(page.Entities, api.EntityQuotas{Entity: toEntity(q.Entity), Quotas: quotasByKey(q)})
	}
	rest.WriteJSON(w, http.StatusOK, page)
	return nil
}

// hasParts reports whether an entity has all of some parts.
func hasParts(entity, parts []records.QuotaEntity) bool {
	for _, wanted := range parts {
		isWanted := func(part records.QuotaEntity) bool {
			bothOrNeitherDefault := (part.Name == nil) == (wanted.Name == nil)
			return part.Type == wanted.Type && bothOrNeitherDefault && valueOr(part.Name, "") == valueOr(wanted.Name, "")
		}
		if !slices.ContainsFunc(entity, isWanted) {
			return false
		}
	}
	return true
}

// finiteQuota returns a quota as a number that JSON can have. The log of another controller may contain an infinite
// value or NaN. Neither limits a client, and nor does the largest number.
func finiteQuota(value float64) float64 {
	if math.IsInf(value, 0) || math.IsNaN(value) {
		return math.MaxFloat64
	}
	return value
}

// quotasByKey returns the quotas of one entity of the image. q is nil for an entity without any.
func quotasByKey(q *image.Quota) map[string]float64 {
	byKey := map[string]float64{}
	if q == nil {
		return byKey
	}
	for _, quota := range q.Values {
		byKey[quota.Key] = finiteQuota(quota.Value)
	}
	return byKey
}

// patchQuotas sets and removes quotas of one entity, all or nothing.
func (s *Server) patchQuotas(r *changeRequest, body api.PatchQuotasRequest) (api.ChangedQuotas, error) {
	entity, p := entityToChange(r)
	if p != nil {
		return api.ChangedQuotas{}, p
	}
	if body.Quotas == nil {
		return api.ChangedQuotas{}, rest.BadRequest("The body requests no change; add the field quotas.")
	}
	if err := s.alterQuotas(r, entity, body.Quotas); err != nil {
		return api.ChangedQuotas{}, err
	}

	// Kafka's response has no offset. But the change is committed, so the present image contains it.
	after := s.viewerOf(r.Request)
	judgement := r.judged(func() []risks.Risk { return quotaChangeRisks(after, entity, body.Quotas) })
	result := api.ChangedQuotas{Entity: toEntity(entity), Offset: after.image.EndOffset(), Validation: judgement}
	if after.seesQuotas() {
		stored, _ := after.image.Quota(entity...)
		result.Quotas = quotasByKey(stored)
		if r.validateOnly {
			applyPatch(result.Quotas, body.Quotas, func(_ string, value float64) float64 { return value })
		}
	}
	for _, value := range body.Quotas {
		if value != nil { // A request that only removes quotas needs no warning.
			result.Warnings = lint.Quota(entity)
		}
	}
	return result, nil
}

// deleteQuotas removes all quotas of one entity. Kafka's request can only remove quotas by their keys.
func (s *Server) deleteQuotas(r *changeRequest, _ noBody) (api.DeletedQuotas, error) {
	entity, p := entityToChange(r)
	if p != nil {
		return api.DeletedQuotas{}, p
	}

	before := s.viewerOf(r.Request)
	stored, _ := before.image.Quota(entity...)
	deleted := quotasByKey(stored)
	removals := map[string]*float64{}
	for key := range deleted {
		removals[key] = nil
	}

	// The request is also sent if there is nothing to remove, so that the permission and the entity are checked.
	if err := s.alterQuotas(r, entity, removals); err != nil {
		return api.DeletedQuotas{}, err
	}

	offset := s.config.Controller.Image().EndOffset()
	judgement := r.judged(func() []risks.Risk { return quotaRemovalRisks(before, entity, slices.Collect(maps.Keys(deleted))) })
	result := api.DeletedQuotas{Entity: toEntity(entity), Offset: offset, Validation: judgement}
	if before.seesQuotas() {
		result.Deleted = deleted
	}
	return result, nil
}

// entityToChange returns the entity that a change names.
func entityToChange(r *changeRequest) ([]records.QuotaEntity, *rest.Problem) {
	entity, p := parseQuotaEntity(r.URL.Query())
	if p == nil && len(entity) == 0 {
		return nil, rest.BadRequest("The request names no entity; add parameters such as user=alice, clientId=app, " +
			"ip=192.0.2.1 or defaultUser=true.")
	}
	return entity, p
}

// alterQuotas sends Kafka's request for one entity, and returns its error.
func (s *Server) alterQuotas(r *changeRequest, entity []records.QuotaEntity, values map[string]*float64) error {
	var entry kmsg.AlterClientQuotasRequestEntry
	for _, part := range entity {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part.Type, Name: part.Name})
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := values[key]
		op := kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: valueOr(value, 0), Remove: value == nil}
		entry.Ops = append(entry.Ops, op)
	}

	req := &kmsg.AlterClientQuotasRequest{Version: quotaRequestsVersion, Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
	req.ValidateOnly = r.validateOnly
	resp, err := s.config.Controller.Handle(r.ctx, r.caller, req)
	if err != nil {
		return err
	}
	altered := resp.(*kmsg.AlterClientQuotasResponse).Entries[0]
	return rest.KafkaError(altered.ErrorCode, altered.ErrorMessage)
}
