package httpapi

// This file validates changes of ACLs and users, and gathers the facts for their risks. ALTER on the cluster usually
// includes DESCRIBE. But an ACL can deny that, and a preview must then follow from the request alone.

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records"
)

// securityPlan is a change that was only validated.
type securityPlan struct {
	controller.Preview
	// before has the caller, and the image on which the change was planned.
	before viewer
}

// isVisible reports whether the caller may learn what is stored. Otherwise the preview has only what the request says.
func (p securityPlan) isVisible() bool { return p.before.may(access.Describe, access.Cluster) }

// hiddenSecurity stands in for the risks that would reveal ACLs, users or logins.
var hiddenSecurity = risks.Unchecked("the stored ACLs, users and logins", "you lack DESCRIBE on the cluster")

// handleACLs passes a change of ACLs to the controller. The plan is empty without validateOnly.
func (s *Server) handleACLs(r *changeRequest, req kmsg.Request) (resp kmsg.Response, planned securityPlan, err error) {
	if !r.validateOnly {
		resp, err = s.config.Controller.Handle(r.ctx, r.caller, req)
		return resp, planned, err
	}

	runInTurn(func() { planned.Preview, err = s.handle(r, req) })
	planned.before = s.viewerBefore(r, planned.Preview)
	if deletion, isDeletion := planned.Kafka.(*kmsg.DeleteACLsResponse); isDeletion && !planned.isVisible() {
		for i := range deletion.Results {
			deletion.Results[i].MatchingACLs = nil
		}
	}
	return planned.Kafka, planned, err
}

// aclRisks judges a change of ACLs. requested has the ACLs that it asks to create, including those that exist.
func (s *Server) aclRisks(ctx context.Context, planned securityPlan, requested []*records.AccessControlEntry) (found []risks.Risk) {
	if !planned.isVisible() {
		return append(risks.ACLChange{Created: requested}.Risks(), hiddenSecurity)
	}

	var change risks.ACLChange
	for _, record := range planned.Records {
		switch record := record.(type) {
		case *records.AccessControlEntry:
			change.Created = append(change.Created, record)
		case *records.RemoveAccessControlEntry:
			change.Deleted = append(change.Deleted, planned.before.image.ACL(record.ID))
		}
	}
	change.Before = planned.before.image
	change.Security = s.aclSecurityFor(ctx, planned.before)
	runInTurn(func() {
		change.After = planned.After()
		found = change.Risks()
	})
	return append(found, s.aclGuaranteeRisks(ctx, planned.before, change)...)
}

// validateUserChange answers a change of a user without making it.
func (s *Server) validateUserChange(r *changeRequest, change plan.UserChange) (api.ChangedUser, error) {
	preview, err := s.run(r, change)
	if err != nil {
		return api.ChangedUser{}, err
	}
	planned := securityPlan{Preview: preview, before: s.viewerBefore(r, preview)}
	response := preview.ManualResponse
	if !planned.isVisible() && response.Refusal != nil && response.Refusal.Err == kerr.ResourceNotFound {
		response.Refusal = nil // It would tell that the user does not exist.
	}
	if err := manualError(response, nil); err != nil {
		return api.ChangedUser{}, err
	}

	changed := api.ChangedUser{Name: change.Name, Offset: response.Offset}
	if planned.isVisible() {
		changed.Credentials = credentialsOf(planned.After(), change.Name)
	}
	changed.Validation = r.judged(func() []risks.Risk { return s.userRisks(planned, change) })
	return changed, nil
}

// userRisks judges a valid change of a user.
func (s *Server) userRisks(planned securityPlan, asked plan.UserChange) []risks.Risk {
	change := risks.UserChange{Name: asked.Name, Deletes: len(asked.Delete) > 0}
	change.NoTransactions = !planned.before.image.MetadataVersion().HasTransactions()
	if !planned.isVisible() {
		// The caller must not learn whether the user exists, so a new password has the risks of both cases.
		change.Creates = !change.Deletes
		change.Replaces = !change.Deletes
		return append(change.Risks(), hiddenSecurity)
	}

	before := planned.before
	change.Creates = len(credentialsOf(before.image, asked.Name)) == 0
	change.Replaces = slices.ContainsFunc(asked.Set, func(set kmsg.AlterUserSCRAMCredentialsRequestUpsertion) bool {
		_, exists := before.image.ScramCredential(asked.Name, set.Mechanism)
		return exists
	})
	change.Before = before.image
	change.Security = s.securityFor(before)
	return change.Risks()
}

// securityFor returns what this node knows beside the metadata, for a caller that may describe the cluster.
func (s *Server) securityFor(v viewer) *risks.Security {
	security := &risks.Security{Authorizer: v.authorizer, Caller: v.caller, SeesSettings: v.may(access.DescribeConfigs, access.Cluster)}
	if s.config.KnownLogins != nil {
		security.Logins = s.config.KnownLogins()
	}
	return security
}

// aclSecurityFor is securityFor with the brokers that enforce no ACLs.
func (s *Server) aclSecurityFor(ctx context.Context, v viewer) *risks.Security {
	security := s.securityFor(v)
	security.BrokersWithoutAuthorizer = s.brokersWithoutAuthorizer(ctx)
	return security
}
