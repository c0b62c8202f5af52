package client

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/controller/image"
)

// Cluster is what BrokerClient must know to tell a broker from another one. A *controller.Controller is one.
type Cluster interface {
	ClusterID() string
	Image() *image.Image
}

// BrokerClient asks brokers for the sizes and offsets of their replicas, and whether they run. Whoever registers a broker
// chooses its addresses. So a registration decides neither which listener gets credentials, nor how they travel.
// Nor does it show who answers there; see identity.go.
type BrokerClient struct {
	Warnings []string // about the settings
	// Cluster must be set before the first question.
	Cluster Cluster

	client   Client
	listener string // empty: each PLAINTEXT listener, and the client has no credentials
	protocol string
	denials  denials
}

// NewBrokerClient reads the file that the settings name. It refuses one whose credentials could reach
// another host than a broker of the cluster.
func NewBrokerClient(s config.Settings) (*BrokerClient, error) {
	l := &BrokerClient{listener: s.SizesListener, protocol: config.Plaintext}
	switch {
	case s.SizesConfig == "":
		return l, nil
	case l.listener == "":
		return nil, fmt.Errorf("%s needs %s; name the listener of the brokers that may get these credentials",
			config.SizesConfigKey, config.SizesListenerKey)
	}
	if err := l.load(s); err != nil {
		return nil, s.Mask(fmt.Errorf("%s=%s: %w", config.SizesConfigKey, s.SizesConfig, err))
	}
	return l, nil
}

func (l *BrokerClient) load(s config.Settings) error {
	list, err := source.Read(source.Input{File: s.SizesConfig, Environ: os.Environ(), Client: true})
	if err != nil {
		return err
	}
	values := config.NewValues(list)
	keys := values.Properties()
	// This also refuses the file of a controller, whose credentials would let a broker vote.
	if l.protocol = strings.ToUpper(keys[protocolKey]); l.protocol == "" {
		return fmt.Errorf("%s is missing; use the file of a client, and set it to SASL_SSL or SSL", protocolKey)
	}
	l.Warnings = slices.Clone(values.Warnings)
	if err := l.client.use(list, io.Discard); err != nil {
		return err
	}
	var risk string
	switch tls := l.client.TLS; {
	case l.client.Login == nil && (tls == nil || tls.Expiry().IsZero()): // no credentials
		return nil
	case tls == nil:
		risk = "without TLS, any host that is registered as a broker gets the credentials; use SASL_SSL"
	case tls.AcceptsAnyHost():
		risk = "without a check of host names, any certificate of the CA gets the credentials; " +
			"remove ssl.endpoint.identification.algorithm"
	case keys["ssl.truststore.location"]+keys["ssl.truststore.certificates"] == "":
		risk = "without a trust store, any host with a public certificate can get the credentials; " +
			"add ssl.truststore.location with the CA of the brokers"
	default:
		return nil
	}
	if !s.SizesUnverified {
		return fmt.Errorf("%s, or set %s=true", risk, config.SizesUnverifiedKey)
	}
	l.Warnings = append(l.Warnings, config.SizesUnverifiedKey+": "+risk)
	return nil
}

// AskLogDirs is controller.Config.AskLogDirs.
func (l *BrokerClient) AskLogDirs(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return l.describe(ctx, b, nil) // all of them
}

// AskDisks is controller.Config.AskDisks.
func (l *BrokerClient) AskDisks(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return l.describe(ctx, b, []kmsg.DescribeLogDirsRequestTopic{})
}

func (l *BrokerClient) describe(
	ctx context.Context, b *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic,
) (*kmsg.DescribeLogDirsResponse, error) {
	resp, listener, err := l.ask(ctx, b, &kmsg.DescribeLogDirsRequest{Topics: topics}, 0)
	if err != nil {
		return nil, err
	}
	dirs := resp.(*kmsg.DescribeLogDirsResponse)
	if dirs.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return nil, fmt.Errorf("its listener %s refuses DescribeLogDirs; allow Describe on the cluster for the "+
			"user in the file of %s, or without one for User:ANONYMOUS", listener, config.SizesConfigKey)
	}
	return dirs, kerr.ErrorForCode(dirs.ErrorCode)
}

// AskOffsets is controller.Config.AskOffsets.
func (l *BrokerClient) AskOffsets(
	ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest,
) (*kmsg.ListOffsetsResponse, error) {
	const knowsMaxTimestamp = 7
	req.TimeoutMillis = 1000
	resp, _, err := l.ask(ctx, b, req, knowsMaxTimestamp)
	offsets, _ := resp.(*kmsg.ListOffsetsResponse)
	return offsets, err
}

// ask sends a request in the highest version that both sides know, and returns the listener that has answered.
func (l *BrokerClient) ask(ctx context.Context, b *image.Broker, req kmsg.Request, oldest int16) (kmsg.Response, string, error) {
	c, err := l.connect(ctx, b)
	if err != nil {
		return nil, "", err
	}
	defer c.Close()

	if !c.offers(kmsg.Key(req.Key()), oldest) {
		return nil, "", fmt.Errorf("its listener %s supports no known version of %s", c.listener, kmsg.NameForKey(req.Key()))
	}
	resp, err := c.request(ctx, req)
	if err != nil {
		return nil, "", listenerError(c.listener, err)
	}
	return resp, c.listener, nil
}
