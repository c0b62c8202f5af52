// Package brokerclient is the client with which the active controller asks brokers for what the metadata lacks: the sizes of
// their replicas and disks (DescribeLogDirs), and where their logs end (ListOffsets, Fetch). The balancer, the policies
// and elections need that. See "Connect the controllers to the brokers" in docs/operate/security.md.
//
//	brokers.go       its settings, and the requests for sizes and offsets
//	configs.go       the request for a broker's configs
//	session.go       the requests with which each controller tests its access
//	listeners.go     which listeners get requests, and with which credentials
//	connection.go    connects to one of them
//	pool.go          keeps a connection for the next request
//	identity.go      checks that the expected broker answers there
//	ping.go          finds out whether a broker runs
//	certificates.go  finds out when the brokers' certificates expire
package brokerclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/cmd/internal/connect/dialer"
	"yakt/controller"
	"yakt/controller/image"
	"yakt/controller/transport"
	"yakt/wire/ssl"
)

const (
	// listOffsetsWithMaxTimestamp is the first version of ListOffsets that can ask for the record with the highest
	// timestamp (KIP-734).
	listOffsetsWithMaxTimestamp = 7
	// fetchWithTopicIDs is the first version of Fetch that names topics by their ids (KIP-516).
	fetchWithTopicIDs = 13
	// listOffsetsTimeoutMillis is the timeout that a ListOffsets request gives the broker.
	listOffsetsTimeoutMillis = 1000
)

// Cluster is what a Client must know to tell one broker from another. A *controller.Controller is one.
type Cluster interface {
	ClusterID() string
	Image() *image.Image
}

// Client asks brokers for the sizes and offsets of their replicas, and whether they run.
//
// Whoever registers a broker chooses its addresses, and could point them at a host that collects credentials. So the
// controller's settings decide which listener gets credentials and how they travel, and never the registration. Nor
// does a registration show who answers at an address; see identity.go.
type Client struct {
	// Warnings are messages for the operator about the settings.
	Warnings []string
	// Cluster must be set before the first request.
	Cluster Cluster

	// hasConfigFile says that dialer has the TLS and the credentials of a client properties file. Otherwise it has none.
	hasConfigFile bool
	dialer        dialer.Dialer
	// listener is the name of the brokers' listener that gets the requests. If it is empty, the name does not matter.
	listener string
	// ignored has the names of the listeners to which the client never connects.
	ignored []string
	// protocol is the security protocol of the listeners for which dialer is meant, such as SASL_SSL.
	protocol string
	// ownTLS has the node's own stores, for SSL listeners. It is nil with a properties file, without stores, or after ownTLSErr.
	ownTLS    *ssl.TLS
	ownTLSErr error
	// preferred has the Route that has worked best, by broker id.
	preferred sync.Map
	// denials remembers the brokers that have lately refused to list this user's permissions.
	denials denials
	// pool has the idle connections.
	pool pool
}

// New returns the client for a node's settings. If they name a properties file for it, it reads that, and
// refuses one whose credentials could reach another host than a broker of the cluster.
func New(s config.Settings) (*Client, error) {
	bc := &Client{listener: s.BrokerClientListener, ignored: s.IgnoredListeners, protocol: config.Plaintext}
	if slices.Contains(bc.ignored, bc.listener) {
		return nil, fmt.Errorf("%s lists %s, so no query could reach a broker; remove it there, or change %s",
			config.IgnoredListenersKey, bc.listener, config.BrokerClientListenerKey)
	}
	if s.BrokerClientConfig == "" {
		return bc, nil
	}

	bc.hasConfigFile = true
	if bc.listener == "" {
		return nil, fmt.Errorf("%s needs %s; set it to the broker listener that the controller should log in to",
			config.BrokerClientConfigKey, config.BrokerClientListenerKey)
	}
	if err := bc.loadConfig(s); err != nil {
		return nil, s.Mask(fmt.Errorf("%s=%s: %w", config.BrokerClientConfigKey, s.BrokerClientConfig, err))
	}
	return bc, nil
}

// loadConfig reads the client's properties file, and sets up TLS and SASL from it.
func (bc *Client) loadConfig(s config.Settings) error {
	list, err := source.Read(source.Input{File: s.BrokerClientConfig, Environ: os.Environ(), Client: true})
	if err != nil {
		return err
	}
	values := config.NewValues(list)
	properties := values.Properties()

	// This also refuses the file of a controller, which lacks the key. Its credentials would let a broker vote.
	bc.protocol = strings.ToUpper(properties[dialer.ProtocolKey])
	if bc.protocol == "" {
		return fmt.Errorf("%s is missing; set it to SASL_SSL or SSL in this client properties file", dialer.ProtocolKey)
	}

	ofLibrdkafka := dialer.LibrdkafkaWarnings(properties)
	bc.Warnings = slices.Concat(ofLibrdkafka, values.Warnings)
	bc.dialer, err = dialer.FromProperties(list, io.Discard)
	if err != nil && len(ofLibrdkafka) > 0 { // Nobody logs the warnings after an error.
		return fmt.Errorf("%w\n%s", err, strings.Join(ofLibrdkafka, "\n"))
	}
	if err != nil {
		return err
	}

	risk := bc.credentialRisk(properties)
	if risk == "" {
		return nil
	}
	if !s.BrokerClientUnverified {
		return fmt.Errorf("%s, or set %s=true", risk, config.BrokerClientUnverifiedKey)
	}
	bc.Warnings = append(bc.Warnings, config.BrokerClientUnverifiedKey+": "+risk)
	return nil
}

// credentialRisk says how a host that is no broker of the cluster could get the client's credentials, and what
// prevents that. It returns "" if there is no such risk.
func (bc *Client) credentialRisk(properties map[string]string) string {
	tls := bc.dialer.TLS
	hasCredentials := bc.dialer.Login != nil || bc.hasCertificate()
	hasTrustStore := properties["ssl.truststore.location"] != "" || properties["ssl.truststore.certificates"] != ""

	switch {
	case !hasCredentials:
		return ""
	case tls == nil:
		return "without TLS, any host that is registered as a broker gets the credentials; use SASL_SSL"
	case tls.AcceptsAnyHost():
		return "without host name verification, any host with a certificate signed by the CA can get the credentials; " +
			"remove the empty ssl.endpoint.identification.algorithm"
	case !hasTrustStore:
		return "without a trust store, any host with a public certificate can get the credentials; " +
			"add ssl.truststore.location with the CA of the brokers"
	}
	return ""
}

// hasCertificate reports whether the client has a certificate of its own. Without one, TLS has no time of expiry.
func (bc *Client) hasCertificate() bool {
	return bc.dialer.TLS != nil && !bc.dialer.TLS.Expiry().IsZero()
}

// ReloadCertificates loads a changed key store or trust store. It returns an error while the files are refused.
func (bc *Client) ReloadCertificates() error {
	if bc.dialer.TLS == nil {
		return nil
	}
	if refusal := bc.dialer.TLS.Refusal(); refusal != "" {
		return errors.New(refusal)
	}
	return nil
}

// AskLogDirs asks a broker for its log directories, with the sizes of all replicas in them.
func (bc *Client) AskLogDirs(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	var allTopics []kmsg.DescribeLogDirsRequestTopic // In this request, nil means all, and an empty list means none.
	return bc.describeLogDirs(ctx, b, allTopics)
}

// AskDisks asks a broker how full its log directories are, without any replicas.
func (bc *Client) AskDisks(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	noTopics := []kmsg.DescribeLogDirsRequestTopic{}
	return bc.describeLogDirs(ctx, b, noTopics)
}

// describeLogDirs sends DescribeLogDirs to a broker. An error code for the whole response becomes an error.
func (bc *Client) describeLogDirs(
	ctx context.Context, b *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic,
) (*kmsg.DescribeLogDirsResponse, error) {
	resp, listener, err := bc.request(ctx, b, &kmsg.DescribeLogDirsRequest{Topics: topics}, anyVersion)
	if err != nil {
		return nil, err
	}

	dirs := resp.(*kmsg.DescribeLogDirsResponse)
	if dirs.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return nil, fmt.Errorf("its listener %s refuses DescribeLogDirs; allow Describe on the cluster for the principal in %s "+
			"(if that is unset, User:ANONYMOUS, or that of the controller's certificate at an SSL listener)", listener, config.BrokerClientConfigKey)
	}
	return dirs, kerr.ErrorForCode(dirs.ErrorCode)
}

// AskOffsets sets the timeout and the version of a ListOffsets request, and sends it to a broker.
func (bc *Client) AskOffsets(
	ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest,
) (*kmsg.ListOffsetsResponse, error) {
	req.TimeoutMillis = listOffsetsTimeoutMillis
	resp, _, err := bc.request(ctx, b, req, listOffsetsWithMaxTimestamp)
	if err != nil {
		return nil, err
	}

	offsets, _ := resp.(*kmsg.ListOffsetsResponse)
	return offsets, nil
}

// AskEpochs sends a Fetch to a broker.
func (bc *Client) AskEpochs(ctx context.Context, b *image.Broker, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	resp, _, err := bc.request(ctx, b, req, fetchWithTopicIDs)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.FetchResponse), nil
}

// AskVersions returns once a broker has answered ApiVersions.
func (bc *Client) AskVersions(ctx context.Context, b *image.Broker) error {
	c, err := bc.connect(ctx, b)
	if err == nil {
		bc.pool.put(b, c)
	}
	return err
}

// request sends one request, in the highest version that both sides know. It fails if that is below
// minVersion. It also returns the name of the listener that has answered.
func (bc *Client) request(
	ctx context.Context, b *image.Broker, req kmsg.Request, minVersion int16,
) (resp kmsg.Response, listener string, err error) {
	c, err := bc.connect(ctx, b)
	if err != nil {
		return nil, "", err
	}
	if !c.offers(kmsg.Key(req.Key()), minVersion) {
		bc.pool.put(b, c)
		err := fmt.Errorf("its listener %s supports no version of %s that YAKt can use", c.listener, kmsg.NameForKey(req.Key()))
		return nil, "", transport.RefusalError{Err: err}
	}

	ctx = controller.SendingToBroker(ctx)
	resp, err = c.query(ctx, req)
	if err != nil {
		c.Close()
		return nil, "", listenerError(c.listener, err)
	}
	bc.pool.put(b, c)
	return resp, c.listener, nil
}

// Principal returns the user with whose password the client logs in, or "". For a certificate or a token, the brokers' own
// rules decide on the principal.
func (bc *Client) Principal() string {
	login := bc.dialer.Login
	if login == nil || login.User() == "" {
		return ""
	}
	return "User:" + login.User()
}
