package oracle

// This file gives requests to YAKt's plans, with the soft state that a controller would have.

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/harness/generator"
	"yakt/records"
)

type planFunc func(*plan.View, kmsg.Request) plan.Result

// plans has the APIs that are compared.
var plans = map[kmsg.Key]planFunc{
	kmsg.BrokerRegistration:        planOf(plan.RegisterBroker),
	kmsg.BrokerHeartbeat:           planOf(plan.Heartbeat),
	kmsg.UnregisterBroker:          planOf(plan.UnregisterBroker),
	kmsg.AlterPartition:            planOf(plan.AlterPartition),
	kmsg.AssignReplicasToDirs:      planOf(plan.AssignReplicasToDirs),
	kmsg.AllocateProducerIDs:       planOf(plan.AllocateProducerIDs),
	kmsg.CreateTopics:              planOf(plan.CreateTopics),
	kmsg.DeleteTopics:              planOf(plan.DeleteTopics),
	kmsg.CreatePartitions:          planOf(plan.CreatePartitions),
	kmsg.ElectLeaders:              planOf(plan.ElectLeaders),
	kmsg.AlterPartitionAssignments: planOf(plan.AlterPartitionAssignments),
	kmsg.AlterConfigs:              planOf(plan.AlterConfigs),
	kmsg.IncrementalAlterConfigs:   planOf(plan.IncrementalAlterConfigs),
	kmsg.UpdateFeatures:            planOf(plan.UpdateFeatures),
	kmsg.CreateACLs:                planOf(plan.CreateACLs),
	kmsg.DeleteACLs:                planOf(plan.DeleteACLs),
	kmsg.AlterClientQuotas:         planOf(plan.AlterClientQuotas),
	kmsg.AlterUserSCRAMCredentials: planOf(plan.AlterUserScramCredentials),
}

func planOf[Req kmsg.Request](decide func(*plan.View, Req) plan.Result) planFunc {
	return func(v *plan.View, req kmsg.Request) plan.Result { return decide(v, req.(Req)) }
}

// sessionTimeout is so long that only skipped time ends a session, however slow the machine is.
const sessionTimeout = 24 * time.Hour

// planner is YAKt's side of a cluster. It implements plan.Sessions.
type planner struct {
	settings *plan.Settings
	random   *rand.Rand
	now      time.Time
	// sessions has those of the registered processes, by broker id.
	sessions map[int32]session
}

// session is what a broker's heartbeats have shown.
type session struct {
	end        time.Time
	offset     int64
	failedDirs [][16]byte
	// shutdownOffset is 0 unless the broker is shutting down.
	shutdownOffset int64
}

func newPlanner(seed uint64) *planner {
	authorizer, _ := access.New("", "") // Empty settings are valid.
	return &planner{
		random:   rand.New(rand.NewPCG(seed, 2)),
		sessions: map[int32]session{},
		settings: &plan.Settings{
			ClusterID:                clusterID,
			ControllerIDs:            func(id int32) bool { return id == generator.ControllerID },
			Self:                     &kmsg.ControllerRegistrationRequest{ControllerID: generator.ControllerID},
			Authorizer:               authorizer,
			SessionTimeout:           sessionTimeout,
			NumPartitions:            1,
			DefaultReplicationFactor: 1,
			MinISR:                   2,
		},
	}
}

func (p *planner) view(img *image.Image) *plan.View {
	return &plan.View{
		Caller: access.Caller{Internal: true}, Image: img, NextOffset: img.EndOffset(),
		Now: p.now, Rand: p.random, Settings: p.settings, Sessions: p,
		DirectoryFailed: func(id int32, _ int64, dir records.UUID) bool {
			return slices.Contains(p.sessions[id].failedDirs, [16]byte(dir))
		},
		DirectoriesWork: func(id int32, _ int64) bool {
			s, heard := p.sessions[id]
			return heard && len(s.failedDirs) == 0
		},
	}
}

// decide plans a request on the state before. The sessions go on with after, which is Apache's result.
func (p *planner) decide(req kmsg.Request, before, after *image.Image) Outcome {
	result := plans[kmsg.Key(req.Key())](p.view(before), req)

	if heartbeat, ok := req.(*kmsg.BrokerHeartbeatRequest); ok && result.Refusal == nil {
		s := p.sessions[heartbeat.BrokerID]
		s.end = p.now.Add(sessionTimeout)
		s.offset = heartbeat.CurrentMetadataOffset
		s.failedDirs = heartbeat.OfflineLogDirs
		if result.Session.BeginShutdown && s.shutdownOffset == 0 {
			s.shutdownOffset = after.EndOffset()
		}
		if result.Session.EndShutdown {
			s.shutdownOffset = 0
		}
		p.sessions[heartbeat.BrokerID] = s
	}

	for id, s := range p.sessions {
		old, _ := before.Broker(id)
		b, registered := after.Broker(id)
		switch {
		case !registered || b.Epoch != old.Epoch:
			delete(p.sessions, id)
		case b != old:
			// After a record about a broker, Apache's controller takes its offset from the next heartbeat.
			s.offset = -1
			if b.RegistrationOffset != old.RegistrationOffset {
				s.shutdownOffset = 0 // A repeated registration begins the shutdown anew. YAKt's own sessions go on with it.
			}
			p.sessions[id] = s
		}
	}
	return Outcome{Records: result.Records, Response: result.Response}
}

func (p *planner) Alive(id int32, _ int64, now time.Time) bool { return p.sessions[id].end.After(now) }

func (p *planner) MetadataOffset(id int32, _ int64) int64 {
	if s, heard := p.sessions[id]; heard {
		return s.offset
	}
	return -1
}

func (p *planner) ShutdownOffset(id int32, _ int64) (int64, bool) {
	offset := p.sessions[id].shutdownOffset
	return offset, offset != 0
}
