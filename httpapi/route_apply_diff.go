package httpapi

// This file converts the diff of an apply to its response. The plan has left out what the caller may not see.

import (
	"yakt/controller"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records"
)

// toDiff returns the response, still without risks. Its changes are in the order of the preview's.
func toDiff(preview controller.ApplyPreview) api.Diff {
	planned := preview.Diff
	diff := api.Diff{
		Offset:     preview.Offset,
		Plan:       planned.Fingerprint,
		Changes:    make([]api.ObjectChange, 0, len(planned.Changes)),
		Unchanged:  planned.Unchanged,
		Notes:      []api.ObjectNote{},
		Refusals:   []api.ObjectRefusal{},
		Risks:      []risks.Risk{},
		Unaccepted: []risks.Code{},
	}
	for _, c := range planned.Changes {
		change := api.ObjectChange{
			ObjectName:  toObjectName(c.Object),
			Action:      string(c.Action),
			AddedACLs:   toACLSpecs(c.AddedACLs),
			RemovedACLs: toACLSpecs(c.RemovedACLs),
		}
		for _, field := range c.Fields {
			change.Fields = append(change.Fields, api.FieldChange(field))
		}
		diff.Changes = append(diff.Changes, change)
	}
	for _, n := range planned.Notes {
		diff.Notes = append(diff.Notes, api.ObjectNote{ObjectName: toObjectName(n.Object), Message: n.Message, ACLs: toACLSpecs(n.ACLs)})
	}
	for _, r := range planned.Refused {
		diff.Refusals = append(diff.Refusals, api.ObjectRefusal{ObjectName: toObjectName(r.Object), Error: r.Err.Message, Detail: r.Message})
	}
	return diff
}

func toObjectName(o plan.Object) api.ObjectName {
	if o.Kind == plan.QuotaKind {
		return api.ObjectName{Kind: api.KindQuota, Name: risks.QuotaEntity(o.Entity).String(), Entity: new(toEntity(o.Entity))}
	}
	return api.ObjectName{Kind: string(o.Kind), Name: o.Name}
}

func toACLSpecs(acls []*records.AccessControlEntry) (specs []api.ACLSpec) {
	for _, acl := range acls {
		b := toACLBinding(acl)
		specs = append(specs, api.ACLSpec{
			ResourceType:   b.ResourceType,
			ResourceName:   b.ResourceName,
			PatternType:    b.PatternType,
			Host:           b.Host,
			Operation:      b.Operation,
			PermissionType: b.PermissionType,
		})
	}
	return specs
}
