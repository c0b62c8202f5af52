package node

// This file keeps a controller registered with its cluster (KIP-919), as Kafka's ControllerRegistrationManager does.
// The registration tells the listeners of this process, and the feature levels that it supports.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/rollback"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/records"
	"yakt/records/sleep"
)

const (
	// registrationCheckInterval is how often a registrar checks that its node is still registered.
	registrationCheckInterval = time.Second
	// initialBackoff is the pause after a first attempt that has failed. It doubles with each further attempt.
	initialBackoff = 100 * time.Millisecond
	// maxBackoff is the longest pause after a failed attempt.
	maxBackoff = 10 * time.Second
	// registrationTimeout limits the connection to the active controller and its response.
	registrationTimeout = 5 * time.Second
)

// registrar keeps this controller registered. If the image lacks the registration, the registrar sends it to the
// active controller, which may be this node. Only the image decides, so lost responses and new leaders do no harm.
type registrar struct {
	controller *controller.Controller
	log        *raftlog.Log
	// request is the registration of this process. Each attempt sends the same one.
	request *kmsg.ControllerRegistrationRequest
	// dial connects to another controller, with the credentials of this node.
	dial   link.Dialer
	logger *slog.Logger
	// onTask is told the outcome of each round.
	onTask func(task string, err error)
}

// registrationOf returns the request that registers this process under a new incarnation id.
func registrationOf(settings *config.Settings) (*kmsg.ControllerRegistrationRequest, error) {
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID = settings.NodeID
	req.IncarnationID = records.RandomUUID(rand.Reader)

	for _, listener := range settings.AllListeners() {
		host, port, err := config.SplitAddr(listener.Advertise)
		if err != nil {
			return nil, fmt.Errorf("the advertised address %q: %w", listener.Advertise, err)
		}
		protocolID := slices.Index(plan.SecurityProtocols[:], listener.Protocol)
		req.Listeners = append(req.Listeners, kmsg.ControllerRegistrationRequestListener{
			Name:             listener.ListenerName,
			Host:             host,
			Port:             port,
			SecurityProtocol: int16(protocolID),
		})
	}

	// Beside Kafka's features, the registration tells what this release of YAKt can do. Others can then see that
	// even while this node is down.
	yaktFeatures := []records.FeatureRange{
		{Name: rollback.Feature, Max: 1},
		{Name: controller.DummyHostFeature, Max: 1},
		{Name: report.GoalsFeature, Max: report.GoalsLevel},
	}
	for _, feature := range append(records.SupportedFeatures(), yaktFeatures...) {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{
			Name:                feature.Name,
			MinSupportedVersion: feature.Min,
			MaxSupportedVersion: feature.Max,
		})
	}
	return req, nil
}

// run registers this controller whenever necessary, until ctx ends.
func (r *registrar) run(ctx context.Context) {
	backoff := initialBackoff
	for {
		pause := registrationCheckInterval

		var err error
		leader, _ := r.controller.Leader()
		if leader >= 0 && r.due() {
			err = r.register(ctx, leader)
			if err != nil && ctx.Err() == nil {
				pause = backoff
				r.logFailure(ctx, leader, err, backoff)
			}
			backoff = min(2*backoff, maxBackoff)
		} else {
			backoff = initialBackoff
		}
		r.onTask("register itself", err)

		if !sleep.For(ctx, pause) {
			return
		}
	}
}

// logFailure logs a failed attempt. It warns only once the back-off is at its maximum, because the first attempts
// may just meet an election.
func (r *registrar) logFailure(ctx context.Context, leader int32, err error, backoff time.Duration) {
	level := slog.LevelDebug
	if backoff == maxBackoff {
		level = slog.LevelWarn
	}
	r.logger.Log(ctx, level, "controller registration failed; retrying", "leader", leader, "err", err)
}

// due reports whether the registration is missing and this node is a voter, so that the active
// controller would accept it.
func (r *registrar) due() bool {
	img := r.controller.Image()
	if !img.MetadataVersion().HasControllerRegistration() || plan.ControllerRegistered(img, r.request) {
		return false
	}

	// The image of a removed node still lists it as a voter, so the log has to agree.
	if !r.log.Member() {
		return false
	}

	// The id is not enough, because another node may use it with another directory.
	ownDirectory := r.log.DirectoryID()
	return slices.ContainsFunc(r.voters(), func(voter records.Voter) bool {
		return voter.ID == r.request.ControllerID && voter.DirectoryID == ownDirectory
	})
}

// voters returns the voters in the image. While the image has none, it returns those of the log.
func (r *registrar) voters() []records.Voter {
	inImage := r.controller.Image().Voters()
	if inImage != nil {
		return inImage.Voters
	}
	return r.log.Voters()
}

// register makes one attempt to register with the leader. A refusal in the response becomes an error.
func (r *registrar) register(ctx context.Context, leader int32) error {
	ctx, cancel := context.WithTimeout(ctx, registrationTimeout)
	defer cancel()

	resp, err := r.send(ctx, leader)
	if err != nil {
		return err
	}

	result := resp.(*kmsg.ControllerRegistrationResponse)
	refusal := kerr.ErrorForCode(result.ErrorCode)
	if refusal != nil && result.ErrorMessage != nil {
		return fmt.Errorf("%w: %s", refusal, *result.ErrorMessage)
	}
	return refusal
}

// send passes the request to the leader: directly if that is this node, and otherwise over a connection.
func (r *registrar) send(ctx context.Context, leader int32) (kmsg.Response, error) {
	clientID := fmt.Sprintf("controller-%d", r.request.ControllerID)
	if leader == r.request.ControllerID {
		return r.controller.Handle(ctx, access.Caller{ClientID: clientID, Internal: true}, r.request)
	}

	// The address comes from the log. The image of a copied cluster may still have the addresses of its original,
	// and this node would then register there.
	voters := records.KRaftVoters{Voters: r.log.Voters()}
	addr, found := voters.Address(leader)
	if !found {
		return nil, errors.New("the address of the leader is not known yet")
	}
	return peers.Request(ctx, r.dial, addr, clientID, r.request)
}
