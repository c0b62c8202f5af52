// Package transport is the contract between the controller and the client by which it queries brokers. The controller opens no
// connection itself, so a simulator can take the client's place.
package transport

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// Brokers sends the controller's queries. Several goroutines call it at once.
//
// Each error tells an operator what to change. If it is one of the types below, or wraps one, the controller also draws
// conclusions from it. The methods that return a response must call controller.SendingToBroker.
type Brokers interface {
	// CanAsk returns an error if the settings allow no query to a broker, for example for lack of credentials.
	// Elections do not wait for such a broker. It must not block.
	CanAsk(b *image.Broker) error
	// AccessTo returns the latest result of this controller's test of its access to a broker's logs. It must not block.
	AccessTo(broker int32) Access
	// AskVersions returns once the broker has answered ApiVersions.
	AskVersions(ctx context.Context, b *image.Broker) error
	// AskLogDirs sends DescribeLogDirs for all partitions.
	AskLogDirs(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	// AskLogDirsOf sends DescribeLogDirs for some partitions. topics must not be nil.
	AskLogDirsOf(ctx context.Context, b *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic) (*kmsg.DescribeLogDirsResponse, error)
	// AskDisks sends DescribeLogDirs for no partition, so the response has only the sizes of the file systems.
	AskDisks(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	// AskConfigs sends DescribeConfigs for some of the broker's own configs, with their synonyms. Without names, it asks for all.
	AskConfigs(ctx context.Context, b *image.Broker, names []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error)
	// AskOffsets sends ListOffsets. It may change the request.
	AskOffsets(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error)
	// AskEpochs sends a Fetch that asks where leader epochs end, and gets no records. It may change the request.
	AskEpochs(ctx context.Context, b *image.Broker, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error)

	// MayAlterCluster reports whether the broker grants the controller Alter on the cluster. It must call controller.SendingToBroker too.
	MayAlterCluster(ctx context.Context, b *image.Broker) (bool, error)
	// AlterReplicaLogDirs sends the only request that changes a broker. It may change the request.
	AlterReplicaLogDirs(ctx context.Context, b *image.Broker, req *kmsg.AlterReplicaLogDirsRequest) (*kmsg.AlterReplicaLogDirsResponse, error)

	// Probe opens a TCP connection to a listener of a broker, and closes it without sending anything. It must not block. It calls
	// done later, with the IP address and port that accepted, or with an error, which is syscall.ECONNREFUSED for a refusal.
	Probe(ctx context.Context, addr string, done func(reached string, err error))
	// Ping checks whether a broker runs that may be unable to reach this controller. It must not block. It calls answered later
	// if the broker answers at one of its listeners; a proxy or another broker must not count. proved says that the answer has
	// shown the broker's identity.
	Ping(ctx context.Context, b *image.Broker, answered func(proved bool))
	// Relay sends a client's request to a PLAINTEXT listener of a broker without any credentials, so that it creates a topic.
	Relay(ctx context.Context, addr, clientID string, req kmsg.Request) error
}

// Access says whether this controller can read a broker's logs. If it has neither IsConfirmed nor Err, that is unknown.
type Access struct {
	// IsConfirmed says that the controller has connected and logged in. The broker may still deny single topics.
	IsConfirmed bool
	// Err says why it cannot. It is a refusal, or has lasted for some time while the broker was unfenced.
	Err error
	// Principal is the controller's principal at the broker, or "" if that is unknown.
	Principal string
}

// ErrNotAsked is the refusal of a request that this controller has no means to send.
var ErrNotAsked error = RefusalError{Err: errors.New("this controller has no connection to the brokers")}

// RefusalError is a failure that each further attempt would repeat until an operator acts, so no election waits for its end.
// In doubt a failure is no refusal, since a needless wait loses no records.
type RefusalError struct{ Err error }

func (e RefusalError) Error() string { return e.Err.Error() }
func (e RefusalError) Unwrap() error { return e.Err }

// IsRefusal reports whether an error is or wraps a RefusalError.
func IsRefusal(err error) bool { return errors.As(err, new(RefusalError)) }

// UnansweredError is the failure of a request that was sent, and has got no part of a response. It may still occupy one of
// the broker's request handlers.
type UnansweredError struct{ Err error }

func (e UnansweredError) Error() string { return e.Err.Error() }
func (e UnansweredError) Unwrap() error { return e.Err }

// IsUnanswered reports whether an error is or wraps an UnansweredError.
func IsUnanswered(err error) bool { return errors.As(err, new(UnansweredError)) }

// SilentError is the timeout of a new connection that was accepted, before any query was sent on it. The kernel accepts for a
// broker whose request handlers are all blocked, and for one at its connection limit.
type SilentError struct {
	Err error
	// OnEstablished says that the broker is also silent on a connection at which it has answered before.
	OnEstablished bool
}

func (e SilentError) Error() string { return e.Err.Error() }
func (e SilentError) Unwrap() error { return e.Err }

// IsSilence reports whether an error is or wraps a SilentError.
func IsSilence(err error) bool { return errors.As(err, new(SilentError)) }
