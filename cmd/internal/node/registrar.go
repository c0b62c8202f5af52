package node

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
	"yakt/cmd/internal/migration/handback"
	"yakt/cmd/internal/peers"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/records"
)

const (
	// registrationCheckInterval is how often a registrar checks that its node is still registered.
	registrationCheckInterval = time.Second
	// initialBackoff is the pause after a failure. It doubles with each further failure, up to
	// maxRetry.
	initialBackoff = 100 * time.Millisecond
	maxBackoff     = 10 * time.Second
	// registrationTimeout limits the connection to the active controller and its response.
	registrationTimeout = 5 * time.Second
)

// registrar keeps this controller registered with the cluster (KIP-919). If the image lacks the
// registration, the registrar sends it to the active controller, which may be this node. Only the
// image decides, so lost responses and new leaders do no harm.
type registrar struct {
	controller *controller.Controller
	log        *raftlog.Log
	request    *kmsg.ControllerRegistrationRequest
	dial       link.Dialer
	logger     *slog.Logger
}

// registrationOf returns the request that registers this process under a new incarnation id.
func registrationOf(s *config.Settings) (*kmsg.ControllerRegistrationRequest, error) {
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID = s.NodeID
	req.IncarnationID = records.RandomUUID(rand.Reader)
	for _, l := range s.All() {
		host, port, err := config.SplitAddr(l.Advertise)
		if err != nil {
			return nil, fmt.Errorf("the advertised address %q: %w", l.Advertise, err)
		}
		protocol := int16(slices.Index(plan.SecurityProtocols[:], l.Protocol))
		req.Listeners = append(req.Listeners, kmsg.ControllerRegistrationRequestListener{
			Name: l.ListenerName, Host: host, Port: port, SecurityProtocol: protocol,
		})
	}
	own := []records.FeatureRange{{Name: handback.Feature, Max: 1}, {Name: query.GoalsFeature, Max: query.GoalsLevel}}
	for _, f := range append(records.SupportedFeatures(), own...) {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{
			Name:                f.Name,
			MinSupportedVersion: f.Min,
			MaxSupportedVersion: f.Max,
		})
	}
	return req, nil
}

// run registers this controller whenever necessary, until ctx ends.
func (r *registrar) run(ctx context.Context) {
	retry := initialBackoff
	for {
		pause := registrationCheckInterval
		leader, _ := r.controller.Leader()
		if leader >= 0 && r.due() {
			if err := r.register(ctx, leader); err != nil && ctx.Err() == nil {
				pause = retry
				r.logFailure(ctx, leader, err, retry)
			}
			retry = min(2*retry, maxBackoff)
		} else {
			retry = initialBackoff
		}
		if !peers.Pause(ctx, pause) {
			return
		}
	}
}

// logFailure warns only when the pauses are long, because the first attempts may meet an election.
func (r *registrar) logFailure(ctx context.Context, leader int32, err error, retry time.Duration) {
	level := slog.LevelDebug
	if retry == maxBackoff {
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
	if !r.log.Member() { // the image of a removed node still lists it
		return false
	}
	// Another node may use this id with another directory.
	self := r.log.DirectoryID()
	return slices.ContainsFunc(r.voters().Voters, func(v records.Voter) bool {
		return v.ID == r.request.ControllerID && v.DirectoryID == self
	})
}

// voters returns the voters in the image. While the image has none, it returns those of the log.
func (r *registrar) voters() *records.KRaftVoters {
	if voters := r.controller.Image().Voters(); voters != nil {
		return voters
	}
	return &records.KRaftVoters{Voters: r.log.Voters()}
}

// register sends the registration to the leader.
func (r *registrar) register(ctx context.Context, leader int32) error {
	ctx, cancel := context.WithTimeout(ctx, registrationTimeout)
	defer cancel()
	resp, err := r.send(ctx, leader)
	if err != nil {
		return err
	}
	registered := resp.(*kmsg.ControllerRegistrationResponse)
	err = kerr.ErrorForCode(registered.ErrorCode)
	if err != nil && registered.ErrorMessage != nil {
		return fmt.Errorf("%w: %s", err, *registered.ErrorMessage)
	}
	return err
}

func (r *registrar) send(ctx context.Context, leader int32) (kmsg.Response, error) {
	clientID := fmt.Sprintf("controller-%d", r.request.ControllerID)
	if leader == r.request.ControllerID {
		return r.controller.Handle(ctx, access.Caller{ClientID: clientID, Internal: true}, r.request)
	}
	// The image of a copied cluster may still have the addresses of its original.
	addr, found := (&records.KRaftVoters{Voters: r.log.Voters()}).Address(leader)
	if !found {
		return nil, errors.New("the address of the leader is not known yet")
	}
	return peers.Request(ctx, r.dial, addr, clientID, r.request)
}
