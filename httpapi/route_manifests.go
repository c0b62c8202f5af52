package httpapi

// This file has GET /v1/manifests, which returns the objects of a cluster as an apply would list them. `yakt manifests` calls the
// same function for a backup.

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// manifestKinds has the values of the parameter kinds.
var manifestKinds = []string{api.SelectTopics, api.SelectUsers, api.SelectACLs, api.SelectQuotas}

// maxSelectionBytes limits the patterns of a selection, each of which is compared with each name.
const maxSelectionBytes = 4096

// manifestRoutes returns the route of /v1/manifests.
func (s *Server) manifestRoutes() []route {
	return []route{{
		method:  "GET",
		pattern: "/v1/manifests",
		summary: "Export topics, users, ACLs and quotas",
		description: "It leaves out secrets, internal topics, the topics that the caller may not describe, and what the controller " +
			"has chosen. It needs the permission DescribeConfigs on each selected topic, Describe on the cluster for users " +
			"and ACLs, and DescribeConfigs on it for users and quotas.",
		parameters: []param{{
			name:        "kinds",
			description: "Only these kinds, separated by commas. A user comes with its ACLs and quotas. The default is all.",
			schema:      rest.CommaSeparated("(" + strings.Join(manifestKinds, "|") + ")"),
		}, {
			name:        "names",
			description: "Only objects with these names, separated by commas. The wildcards * and ? are allowed.",
			schema:      rest.NonEmptyStringSchema(),
		}},
		read:      s.readManifests,
		responses: jsonOf[api.Manifests](),
	}}
}

// readManifests answers with the selected objects.
func (s *Server) readManifests(w http.ResponseWriter, r *http.Request) error {
	kinds, kindsProblem := nameParameter(r.URL.Query(), "kinds")
	names, namesProblem := nameParameter(r.URL.Query(), "names")
	if p := cmp.Or(kindsProblem, namesProblem); p != nil {
		return p
	}
	selection, err := ParseSelection(valueOr(kinds, ""), valueOr(names, ""))
	if err != nil {
		return rest.BadRequest("%s.", rest.Capitalized(err.Error()))
	}

	v := s.viewerOf(r)
	var manifests api.Manifests
	var denial *access.Denial
	runInTurn(func() { manifests, denial = selection.Manifests(v.image, v.may) })
	if denial != nil {
		return s.deny(r, v.caller, denial.Operation, denial.Resource)
	}
	rest.WriteJSON(w, http.StatusOK, manifests)
	return nil
}

// A Selection chooses objects by kind and name.
type Selection struct {
	kinds []string
	// names is nil if all names are selected.
	names *regexp.Regexp
}

// ParseSelection reads two lists with commas. An empty one selects everything.
func ParseSelection(kinds, names string) (Selection, error) {
	s := Selection{kinds: manifestKinds}
	if kinds != "" {
		s.kinds = strings.Split(kinds, ",")
	}
	for _, kind := range s.kinds {
		if !slices.Contains(manifestKinds, kind) {
			return s, fmt.Errorf("the kind %.100q is unknown; use one of %s", kind, strings.Join(manifestKinds, ", "))
		}
	}
	if len(names) > maxSelectionBytes {
		return s, fmt.Errorf("the names are longer than %d bytes; use wildcards", maxSelectionBytes)
	}
	if names == "" {
		return s, nil
	}

	alternatives := strings.NewReplacer(`\*`, ".*", `\?`, ".", ",", "|").Replace(regexp.QuoteMeta(names))
	var err error
	if s.names, err = regexp.Compile("^(?s:" + alternatives + ")$"); err != nil {
		return s, fmt.Errorf("the names %.100q are not valid UTF-8", names)
	}
	return s, nil
}

// Has reports whether a kind is selected.
func (s Selection) Has(kind string) bool { return slices.Contains(s.kinds, kind) }

func (s Selection) matches(name string) bool { return s.names == nil || s.names.MatchString(name) }

// matchesUser decides for all parts of a user alike. It also accepts the principal, and the name that a KafkaUser would have.
func (s Selection) matchesUser(name string) bool {
	return s.matches(name) || s.matches("User:"+name) || s.matches(strings.TrimPrefix(name, "CN="))
}

// Manifests returns the selected objects of an image, or the first permission that the caller lacks for a part of them. An
// object without that part would look complete, and its apply would remove the rest.
func (s Selection) Manifests(img *image.Image, may func(access.Operation, access.Resource) bool) (api.Manifests, *access.Denial) {
	// These do not depend on what exists, so that a refusal reveals nothing.
	if (s.Has(api.SelectUsers) || s.Has(api.SelectACLs)) && !may(access.Describe, access.Cluster) {
		return api.Manifests{}, &access.Denial{Operation: access.Describe, Resource: access.Cluster}
	}
	if (s.Has(api.SelectUsers) || s.Has(api.SelectQuotas)) && !may(access.DescribeConfigs, access.Cluster) {
		return api.Manifests{}, &access.Denial{Operation: access.DescribeConfigs, Resource: access.Cluster}
	}

	all := api.Manifests{Offset: img.EndOffset(), Notes: []api.ObjectNote{}}
	factors := report.FactorsIn(img)
	for t := range img.Topics() {
		isSelected := s.Has(api.SelectTopics) && s.matches(t.Name) && !image.BrokersOwnTopic(t.Name)
		if !isSelected || !may(access.Describe, access.Topic(t.Name)) {
			continue
		}
		if !may(access.DescribeConfigs, access.Topic(t.Name)) {
			return api.Manifests{}, &access.Denial{Operation: access.DescribeConfigs, Resource: access.Topic(t.Name)}
		}
		spec, notes := manifestOfTopic(img, t, factors)
		all.Objects.Topics = append(all.Objects.Topics, spec)
		all.Notes = append(all.Notes, notes...)
	}
	all.Objects.Users = s.users(img)
	all.Objects.Principals = s.principals(img)
	all.Objects.Quotas = s.quotas(img)
	return all, nil
}

// manifestOfTopic returns what somebody has chosen for a topic, and a note for each config that may be secret.
func manifestOfTopic(img *image.Image, t *image.Topic, factors report.Factors) (spec api.TopicSpec, notes []api.ObjectNote) {
	spec = api.TopicSpec{Name: t.Name, NumPartitions: new(int32(t.NumPartitions())), Configs: report.ChosenConfigs(img, t)}
	if fewest, most := factors.Target(t); fewest == most && !factors.IsAutomatic(t) {
		spec.ReplicationFactor = new(int16(most))
	}

	for _, key := range slices.Sorted(maps.Keys(spec.Configs)) {
		if !query.IsPublicConfig(image.ConfigTopic, key) {
			delete(spec.Configs, key)
			notes = append(notes, api.ObjectNote{
				ObjectName: api.ObjectName{Kind: api.KindTopic, Name: t.Name},
				Message:    fmt.Sprintf("the config %q is left out, because it may be secret", key),
			})
		}
	}
	return spec, notes
}

func (s Selection) users(img *image.Image) (all []api.UserSpec) {
	for first := range firstCredentials(img) {
		if !s.Has(api.SelectUsers) || !s.matchesUser(first.User) {
			continue
		}
		user := api.UserSpec{Name: first.User}
		for _, credential := range credentialsOf(img, first.User) {
			user.Mechanisms = append(user.Mechanisms, credential.Mechanism)
		}
		all = append(all, user)
	}
	return all
}

func (s Selection) principals(img *image.Image) (all []api.PrincipalSpec) {
	byPrincipal := map[string][]*records.AccessControlEntry{}
	for acl := range img.ACLs() {
		isSelected := s.Has(api.SelectACLs) && s.matches(acl.Principal)
		if user, isUser := strings.CutPrefix(acl.Principal, "User:"); isUser {
			isSelected = (s.Has(api.SelectACLs) || s.Has(api.SelectUsers)) && s.matchesUser(user)
		}
		if isSelected {
			byPrincipal[acl.Principal] = append(byPrincipal[acl.Principal], acl)
		}
	}

	for _, principal := range slices.Sorted(maps.Keys(byPrincipal)) {
		acls := toACLSpecs(byPrincipal[principal])
		slices.SortFunc(acls, compareACLSpecs) // Equal clusters give equal files, whatever the ids of their ACLs.
		all = append(all, api.PrincipalSpec{Principal: principal, ACLs: slices.Compact(acls)})
	}
	return all
}

func compareACLSpecs(a, b api.ACLSpec) int {
	return cmp.Or(
		cmp.Compare(a.ResourceType, b.ResourceType), cmp.Compare(a.ResourceName, b.ResourceName), cmp.Compare(a.PatternType, b.PatternType),
		cmp.Compare(a.PermissionType, b.PermissionType), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation),
	)
}

func (s Selection) quotas(img *image.Image) (all []api.QuotaSpec) {
	for q := range img.Quotas() {
		e := toEntity(q.Entity)
		isOfUser := e.User != nil && len(q.Entity) == 1
		hasKind := s.Has(api.SelectQuotas) || s.Has(api.SelectUsers) && isOfUser
		hasName := s.names == nil || e.User != nil && s.matchesUser(*e.User) ||
			e.ClientID != nil && s.matches(*e.ClientID) || e.IP != nil && s.matches(*e.IP)
		if hasKind && hasName {
			all = append(all, api.QuotaSpec{Entity: e, Quotas: quotasByKey(q)})
		}
	}
	return all
}
