// Package brokerstub lets a test answer some of the controller's queries to brokers.
package brokerstub

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/transport"
)

// Brokers is a transport.Brokers with a function for each method. A query without one fails with transport.ErrNotAsked.
type Brokers struct {
	// Refusal is the result of CanAsk. With nil, each broker may be asked.
	Refusal func(*image.Broker) error
	// Access is the result of AccessTo. With nil, that is unknown.
	Access    func(broker int32) transport.Access
	Versions  func(context.Context, *image.Broker) error
	LogDirs   func(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	Disks     func(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	Configs   func(context.Context, *image.Broker, []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error)
	Offsets   func(context.Context, *image.Broker, *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error)
	Epochs    func(context.Context, *image.Broker, *kmsg.FetchRequest) (*kmsg.FetchResponse, error)
	MayAlter  func(context.Context, *image.Broker) (bool, error)
	AlterDirs func(context.Context, *image.Broker, *kmsg.AlterReplicaLogDirsRequest) (*kmsg.AlterReplicaLogDirsResponse, error)
	// Without Probes or Pings, those get no answer.
	Probes func(ctx context.Context, addr string, done func(reached string, err error))
	Pings  func(ctx context.Context, b *image.Broker, answered func(proved bool))
	Relays func(ctx context.Context, addr, clientID string, req kmsg.Request) error
}

// CanAsk calls Refusal.
func (s *Brokers) CanAsk(b *image.Broker) error {
	if s.Refusal == nil {
		return nil
	}
	return s.Refusal(b)
}

// AccessTo calls Access.
func (s *Brokers) AccessTo(broker int32) transport.Access {
	if s.Access == nil {
		return transport.Access{}
	}
	return s.Access(broker)
}

// AskVersions calls Versions.
func (s *Brokers) AskVersions(ctx context.Context, b *image.Broker) error {
	if s.Versions == nil {
		return transport.ErrNotAsked
	}
	return s.Versions(ctx, b)
}

// AskLogDirs calls LogDirs.
func (s *Brokers) AskLogDirs(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	if s.LogDirs == nil {
		return nil, transport.ErrNotAsked
	}
	return s.LogDirs(ctx, b)
}

// AskLogDirsOf calls LogDirs too, whose answer may have more partitions than were asked for.
func (s *Brokers) AskLogDirsOf(
	ctx context.Context, b *image.Broker, _ []kmsg.DescribeLogDirsRequestTopic,
) (*kmsg.DescribeLogDirsResponse, error) {
	return s.AskLogDirs(ctx, b)
}

// AskDisks calls Disks.
func (s *Brokers) AskDisks(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	if s.Disks == nil {
		return nil, transport.ErrNotAsked
	}
	return s.Disks(ctx, b)
}

// AskConfigs calls Configs.
func (s *Brokers) AskConfigs(ctx context.Context, b *image.Broker, names []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	if s.Configs == nil {
		return nil, transport.ErrNotAsked
	}
	return s.Configs(ctx, b, names)
}

// AskOffsets calls Offsets.
func (s *Brokers) AskOffsets(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	if s.Offsets == nil {
		return nil, transport.ErrNotAsked
	}
	return s.Offsets(ctx, b, req)
}

// AskEpochs calls Epochs.
func (s *Brokers) AskEpochs(ctx context.Context, b *image.Broker, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	if s.Epochs == nil {
		return nil, transport.ErrNotAsked
	}
	return s.Epochs(ctx, b, req)
}

// MayAlterCluster calls MayAlter.
func (s *Brokers) MayAlterCluster(ctx context.Context, b *image.Broker) (bool, error) {
	if s.MayAlter == nil {
		return false, transport.ErrNotAsked
	}
	return s.MayAlter(ctx, b)
}

// AlterReplicaLogDirs calls AlterDirs.
func (s *Brokers) AlterReplicaLogDirs(
	ctx context.Context, b *image.Broker, req *kmsg.AlterReplicaLogDirsRequest,
) (*kmsg.AlterReplicaLogDirsResponse, error) {
	if s.AlterDirs == nil {
		return nil, transport.ErrNotAsked
	}
	return s.AlterDirs(ctx, b, req)
}

// Probe calls Probes.
func (s *Brokers) Probe(ctx context.Context, addr string, done func(reached string, err error)) {
	if s.Probes != nil {
		s.Probes(ctx, addr, done)
	}
}

// Ping calls Pings.
func (s *Brokers) Ping(ctx context.Context, b *image.Broker, answered func(proved bool)) {
	if s.Pings != nil {
		s.Pings(ctx, b, answered)
	}
}

// Relay calls Relays.
func (s *Brokers) Relay(ctx context.Context, addr, clientID string, req kmsg.Request) error {
	if s.Relays == nil {
		return transport.ErrNotAsked
	}
	return s.Relays(ctx, addr, clientID, req)
}
