package httpapi

// This file converts the body of an apply to its operation. It refuses only what the operation cannot express.

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

func toApply(body api.ApplyRequest) (op plan.Apply, p *rest.Problem) {
	objects := len(body.Topics) + len(body.Users) + len(body.Quotas)
	for _, principal := range body.Principals {
		objects += max(len(principal.ACLs), 1)
	}
	if objects > api.MaxApplyObjects {
		return op, rest.BadRequest("The request lists %d topics, users, ACLs and quota entities; send at most %d, and give the others "+
			"another owner.", objects, api.MaxApplyObjects)
	}

	op = plan.Apply{Owner: body.Owner, Prune: body.Prune, TakeOver: body.TakeOver, Fingerprint: body.Plan}
	if op.Topics, p = convertEntries("topics", body.Topics, toTopicSpec); p != nil {
		return op, p
	}
	if op.Users, p = convertEntries("users", body.Users, toUserSpec); p != nil {
		return op, p
	}
	if op.Principals, p = convertEntries("principals", body.Principals, toPrincipalSpec); p != nil {
		return op, p
	}
	op.Quotas, p = convertEntries("quotas", body.Quotas, toQuotaSpec)
	return op, p
}

// convertEntries converts each entry of the list with a name.
func convertEntries[In, Out any](name string, list []In, convert func(In) (Out, *rest.Problem)) ([]Out, *rest.Problem) {
	converted := make([]Out, len(list))
	for i, entry := range list {
		var p *rest.Problem
		if converted[i], p = convert(entry); p != nil {
			return nil, rest.InEntry(i, name, p)
		}
	}
	return converted, nil
}

func toTopicSpec(t api.TopicSpec) (plan.TopicSpec, *rest.Problem) {
	if valueOr(t.NumPartitions, 1) < 1 || valueOr(t.ReplicationFactor, 1) < 1 {
		return plan.TopicSpec{}, rest.BadRequest("The fields numPartitions and replicationFactor must be at least 1; omit one for its default.")
	}
	return plan.TopicSpec{
		Name:       t.Name,
		Partitions: valueOr(t.NumPartitions, 0),
		Factor:     valueOr(t.ReplicationFactor, 0),
		Configs:    t.Configs,
		Unmanaged:  t.Unmanaged,
	}, nil
}

func toUserSpec(u api.UserSpec) (plan.UserSpec, *rest.Problem) {
	spec := plan.UserSpec{Name: u.Name, Salted: toUpsertions(u.Salted), Unmanaged: u.Unmanaged}
	if len(u.Mechanisms) == 0 && !u.Unmanaged {
		return spec, rest.BadRequest("The field mechanisms is missing; list %s, %s or both.", scramSHA256, scramSHA512)
	}
	for _, mechanism := range u.Mechanisms {
		if p := checkMechanism(mechanism); p != nil {
			return spec, p
		}
		spec.Mechanisms = append(spec.Mechanisms, scramMechanismIDs[mechanism])
	}
	slices.Sort(spec.Mechanisms)
	spec.Mechanisms = slices.Compact(spec.Mechanisms)

	if len(u.Salted) == 0 {
		return spec, nil
	}
	if slices.ContainsFunc(u.Salted, func(c api.SaltedCredential) bool { return !slices.Contains(u.Mechanisms, c.Mechanism) }) {
		return spec, rest.BadRequest("A salted password is for a mechanism that the field mechanisms lacks; add it there.")
	}
	return spec, checkSalted(u.Salted)
}

func toPrincipalSpec(principal api.PrincipalSpec) (plan.PrincipalSpec, *rest.Problem) {
	acls, p := convertEntries("acls", principal.ACLs, func(acl api.ACLSpec) (kmsg.CreateACLsRequestCreation, *rest.Problem) {
		return toCreation(api.ACLBinding{
			ResourceType:   acl.ResourceType,
			ResourceName:   acl.ResourceName,
			PatternType:    cmp.Or(acl.PatternType, defaultPatternType),
			Principal:      principal.Principal,
			Host:           cmp.Or(acl.Host, defaultACLHost),
			Operation:      acl.Operation,
			PermissionType: acl.PermissionType,
		})
	})
	return plan.PrincipalSpec{Principal: principal.Principal, ACLs: acls, Unmanaged: principal.Unmanaged}, p
}

func toQuotaSpec(q api.QuotaSpec) (plan.QuotaSpec, *rest.Problem) {
	spec := plan.QuotaSpec{Quotas: q.Quotas, Unmanaged: q.Unmanaged}
	sortedParts := []struct {
		records.QuotaEntity
		isDefault bool
	}{
		{records.QuotaEntity{Type: image.QuotaClientID, Name: q.ClientID}, q.DefaultClientID},
		{records.QuotaEntity{Type: image.QuotaIP, Name: q.IP}, q.DefaultIP},
		{records.QuotaEntity{Type: image.QuotaUser, Name: q.User}, q.DefaultUser},
	}
	for _, part := range sortedParts {
		if part.Name != nil && part.isDefault {
			return spec, rest.BadRequest("The entity has both a %s and the default one; give one of them.", part.Type)
		}
		if part.Name != nil || part.isDefault {
			spec.Entity = append(spec.Entity, part.QuotaEntity)
		}
	}
	return spec, nil
}
