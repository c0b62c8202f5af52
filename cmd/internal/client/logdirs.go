package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/cmd/internal/peers"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/wire"
)

// maxListeners limits the connections that one registration can cause.
const maxListeners = 8

// LogDirs asks brokers for the sizes of their replicas. Whoever registers a broker chooses its
// addresses. So a registration decides neither which listener gets credentials, nor how they travel.
type LogDirs struct {
	Warnings []string // about the settings

	client   Client
	listener string // empty: each PLAINTEXT listener, and the client has no credentials
	protocol string
}

// NewLogDirs reads the file that the settings name. It refuses one whose credentials could reach
// another host than a broker of the cluster.
func NewLogDirs(s config.Settings) (*LogDirs, error) {
	l := &LogDirs{listener: s.SizesListener, protocol: config.Plaintext}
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

func (l *LogDirs) load(s config.Settings) error {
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

// Ask is controller.Config.AskLogDirs.
func (l *LogDirs) Ask(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	if b.Manual() {
		return nil, errors.New("it was registered over HTTP, so it is not asked")
	}
	usable := slices.DeleteFunc(slices.Clone(b.EndPoints), func(e records.Endpoint) bool {
		return l.listener != "" && e.Name != l.listener ||
			int(e.SecurityProtocol) != slices.Index(plan.SecurityProtocols[:], l.protocol)
	})
	err := fmt.Errorf("it has no %s listener; set %s and %s", l.protocol, config.SizesListenerKey, config.SizesConfigKey)
	if l.listener != "" {
		err = fmt.Errorf("it has no listener %s with the protocol %s; correct %s, or %s in the file of %s",
			l.listener, l.protocol, config.SizesListenerKey, protocolKey, config.SizesConfigKey)
	}
	for _, e := range usable[:min(len(usable), maxListeners)] {
		var resp *kmsg.DescribeLogDirsResponse
		resp, err = l.describe(ctx, peers.Addr(e.Host, e.Port))
		switch {
		case err == nil:
			return resp, nil
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return nil, fmt.Errorf("its listener %s refuses DescribeLogDirs; allow Describe on the cluster for the "+
				"user in the file of %s, or without one for User:ANONYMOUS", e.Name, config.SizesConfigKey)
		}
		err = fmt.Errorf("its listener %s: %w; check %s and %s", e.Name, err, config.SizesListenerKey, config.SizesConfigKey)
		if ctx.Err() != nil {
			break
		}
	}
	return nil, err
}

// describe sends DescribeLogDirs for all partitions, in the highest version that both sides know.
func (l *LogDirs) describe(ctx context.Context, addr string) (*kmsg.DescribeLogDirsResponse, error) {
	conn, err := l.client.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	resp, err := wire.Ask(ctx, conn, peers.ClientID, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeLogDirsRequest()
	apis := resp.(*kmsg.ApiVersionsResponse).ApiKeys
	i := slices.IndexFunc(apis, func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == req.Key() })
	if i < 0 || apis[i].MinVersion > req.MaxVersion() || apis[i].MaxVersion < 0 {
		return nil, fmt.Errorf("%s supports no known version of DescribeLogDirs", addr)
	}
	req.Version = min(apis[i].MaxVersion, req.MaxVersion())
	if resp, err = wire.Ask(ctx, conn, peers.ClientID, req); err != nil {
		return nil, err
	}
	dirs := resp.(*kmsg.DescribeLogDirsResponse)
	return dirs, kerr.ErrorForCode(dirs.ErrorCode)
}
