package rehearsal

// This file has the part of a rehearsal that asks the running nodes for their authorizer. A plug-in keeps its rules outside the
// metadata log, and YAKt refuses a file that names one. An operator who removes that line gets controllers that allow
// everything. Brokers forward requests unchecked (KIP-590), so any user could then delete any topic.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/controller/image"
)

const (
	authorizerKey      = "authorizer.class.name"
	standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

	roleBroker     = "broker"
	roleController = "controller"

	// authorizerTimeout limits the requests. It is short, because the cluster may have no controller meanwhile.
	authorizerTimeout = 2 * time.Second
	// maxAskedBrokers limits the brokers that are asked. They usually share their security settings.
	maxAskedBrokers = 5
)

// nodeAuthorizer is what one node has revealed about its authorizer.
type nodeAuthorizer struct {
	// role is roleBroker or roleController.
	role string
	id   int32
	// exists is false if the node has no authorizer, or has not answered.
	exists bool
	// class is empty if the authorizer has denied the request.
	class string
}

func (a nodeAuthorizer) isPlugIn() bool { return a.class != "" && a.class != standardAuthorizer }

// authorizerOf interprets a node's response to a DescribeConfigs request for authorizerKey.
func authorizerOf(role string, id int32, entries []kmsg.DescribeConfigsResponseResourceConfig, err error) nodeAuthorizer {
	for _, entry := range entries {
		if entry.Name == authorizerKey && entry.Value != nil && *entry.Value != "" {
			return nodeAuthorizer{role: role, id: id, exists: true, class: *entry.Value}
		}
	}
	return nodeAuthorizer{role: role, id: id, exists: errors.Is(err, kerr.ClusterAuthorizationFailed)}
}

// CheckAuthorizer refuses settings without an authorizer if a running broker or controller has one. apache reaches the
// controllers. With nil, only the brokers are asked.
func (r *Report) CheckAuthorizer(ctx context.Context, apache *client.Client) {
	if r.image == nil || r.migrated {
		return
	}
	// checkSettings has refused a file with mistakes, and stored ACLs without an authorizer.
	isRefusedFile := r.settings != nil && !r.hasUsableSettings()
	if isRefusedFile || (r.image.HasACLs() && !r.hasAuthorizer()) {
		return
	}

	// The requests get a timeout of their own, since the trial migration may have used up that of ctx.
	ctx = context.WithoutCancel(ctx)
	var found []nodeAuthorizer
	if apache != nil {
		found = r.askVotersForAuthorizer(ctx, apache)
	}
	if len(found) == 0 && !r.hasAuthorizer() {
		found = r.askBrokersForAuthorizer(ctx)
	}
	r.compareAuthorizers(found)
}

// hasAuthorizer reports whether YAKt is known to run with an authorizer.
func (r *Report) hasAuthorizer() bool {
	return r.hasUsableSettings() && r.settings.applied.Authorizer != nil
}

// compareAuthorizers compares the settings with the authorizers that the running nodes have.
func (r *Report) compareAuthorizers(found []nodeAuthorizer) {
	if len(found) == 0 {
		return
	}
	witness := found[max(slices.IndexFunc(found, nodeAuthorizer.isPlugIn), 0)]
	evidence := fmt.Sprintf("%s %d has an authorizer", witness.role, witness.id)
	if witness.isPlugIn() {
		evidence = fmt.Sprintf("%s %d has the authorizer %.200q, which YAKt cannot load", witness.role, witness.id, witness.class)
	}

	switch {
	case r.hasAuthorizer() && witness.isPlugIn():
		r.addNote("The authorizer changes: %s. YAKt checks forwarded requests, such as DeleteTopics, only against "+
			"super.users, allow.everyone.if.no.acl.found and Kafka's ACLs.", evidence)
	case r.hasAuthorizer():
	case r.settings == nil && witness.role == roleController && !witness.isPlugIn():
		r.addNote("The controllers have an authorizer. Check with --config that YAKt gets it too.")
	case r.settings == nil:
		r.addProblem("%s, and YAKt's controllers need one too; repeat the check with --config", evidence)
	default:
		problem := fmt.Sprintf("%s, but %s has no %s, so any user could delete any topic; add %[3]s=%s, and list the "+
			"principals of all brokers, controllers and administrators in super.users",
			evidence, r.settings.file, authorizerKey, standardAuthorizer)
		r.Problems = append(r.Problems, problem)
		r.OfSettings = append(r.OfSettings, problem)
	}
}

// askVotersForAuthorizer returns the authorizers that Apache's controllers have.
func (r *Report) askVotersForAuthorizer(ctx context.Context, apache *client.Client) []nodeAuthorizer {
	ctx, cancel := context.WithTimeout(ctx, authorizerTimeout)
	defer cancel()

	return existing(peers.All(r.quorum.Voters(), func(voter client.Member) nodeAuthorizer {
		if len(voter.Endpoints) == 0 {
			return nodeAuthorizer{}
		}
		entries, err := apache.ConfigAt(ctx, voter.Address(), voter.ID, authorizerKey)
		return authorizerOf(roleController, voter.ID, entries, err)
	}))
}

// askBrokersForAuthorizer returns the authorizers that some running brokers have. It connects as YAKt's controllers will.
func (r *Report) askBrokersForAuthorizer(ctx context.Context) []nodeAuthorizer {
	var settings config.Settings
	if r.settings != nil {
		settings = r.settings.applied
	}
	brokerClient, err := r.newBrokerClient(settings)
	if err != nil {
		return nil // Such settings have been refused.
	}
	defer brokerClient.Close()

	var brokers []*image.Broker
	for b := range r.image.Brokers() {
		if !b.Fenced && len(brokers) < maxAskedBrokers {
			brokers = append(brokers, b)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, authorizerTimeout)
	defer cancel()
	return existing(peers.All(brokers, func(b *image.Broker) nodeAuthorizer {
		entries, err := brokerClient.AskConfigs(ctx, b, []string{authorizerKey})
		return authorizerOf(roleBroker, b.ID, entries, err)
	}))
}

func existing(all []nodeAuthorizer) []nodeAuthorizer {
	return slices.DeleteFunc(all, func(a nodeAuthorizer) bool { return !a.exists })
}

// newBrokerClient returns the client with which a controller with some settings would query the brokers.
func (r *Report) newBrokerClient(settings config.Settings) (*brokerclient.Client, error) {
	brokerClient, err := brokerclient.New(settings)
	if err != nil {
		return nil, err
	}
	brokerClient.Cluster = rehearsedCluster{r}
	if node, err := security.Load(settings); err == nil {
		brokerClient.UseOwnTLS(node)
	}
	return brokerClient, nil
}

// rehearsedCluster implements brokerclient.Cluster for the copy of the log.
type rehearsedCluster struct{ report *Report }

func (c rehearsedCluster) ClusterID() string { return c.report.quorum.Cluster }

func (c rehearsedCluster) Image() *image.Image { return c.report.image }
