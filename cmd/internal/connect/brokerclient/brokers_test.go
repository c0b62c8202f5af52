package brokerclient_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

const (
	plaintext, ssl, saslPlaintext, saslSSL = 0, 1, 2, 3

	plainLogin = "sasl.mechanism=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
		`required username="sizer" password="hush-hush";` + "\n"
	anyHost = "ssl.endpoint.identification.algorithm=\n"
	waiver  = config.BrokerClientUnverifiedKey + "=true\n"
)

// mockListener is a listener of a broker that accepts any credentials, and keeps all that it gets.
type mockListener struct {
	tls       *tls.Config // nil: plain text
	version   int16       // its highest of DescribeLogDirs
	topics    int
	errorCode int16
	loginCode int16 // its answer to each login
	// server answers the questions about who it is. With nil, the listener offers none of them.
	server *mockServer
	// intercept sees each request first, and may have the connection closed. It may be nil.
	intercept func(net.Conn, kmsg.Request) (closes bool)

	port    net.Listener
	serving sync.WaitGroup
	// closeIdle ends the connections on which a request has been answered, since a client keeps those.
	closeIdle context.CancelFunc
	mu        sync.Mutex
	got       bytes.Buffer // a word for each connection, client certificates, and the requests after decryption
}

func (m *mockListener) start(t testing.TB, name string, protocol int16) records.Endpoint {
	t.Helper()
	var err error
	if m.port, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	var listening context.Context
	listening, m.closeIdle = context.WithCancel(context.Background())
	t.Cleanup(func() { m.received() })
	m.serving.Go(func() {
		for conn, err := m.port.Accept(); err == nil; conn, err = m.port.Accept() {
			m.serving.Go(func() { m.serve(listening, conn) })
		}
	})
	port := uint16(m.port.Addr().(*net.TCPAddr).Port)
	return records.Endpoint{Name: name, Host: "127.0.0.1", Port: port, SecurityProtocol: protocol}
}

// received closes the listener, and returns what it has got.
func (m *mockListener) received() string {
	m.port.Close()
	m.closeIdle()
	m.serving.Wait()
	return m.got.String()
}

func (m *mockListener) note(b []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.got.Write(b)
}

func (m *mockListener) serve(listening context.Context, conn net.Conn) {
	defer conn.Close()
	m.note([]byte("connection"))
	if m.tls != nil {
		secure := m.tls.Clone()
		secure.ClientAuth = tls.RequestClientCert
		secure.VerifyPeerCertificate = func(chain [][]byte, _ [][]*x509.Certificate) error {
			m.note(bytes.Join(chain, nil))
			return nil
		}
		conn = tls.Server(conn, secure)
	}
	var server *mockServer
	if m.server != nil {
		server = m.server.forConnection()
	}
	closeLater := sync.OnceFunc(func() { context.AfterFunc(listening, func() { conn.Close() }) })
	for {
		var length uint32
		if binary.Read(conn, binary.BigEndian, &length) != nil || length > 1000 { // such as a TLS handshake
			return
		}
		frame := make([]byte, length)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		m.note(frame)
		r := kbin.Reader{Src: frame}
		req := kmsg.RequestForKey(r.Int16())
		req.SetVersion(r.Int16())
		out := kbin.AppendInt32(make([]byte, 4), r.Int32())
		if r.NullableString(); req.IsFlexible() {
			kmsg.SkipTags(&r)
		}
		if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
			out = append(out, 0)
		}
		if req.ReadFrom(r.Src) != nil || (m.intercept != nil && m.intercept(conn, req)) {
			return
		}
		closeLater()
		resp := m.answer(req)
		if server != nil && !server.complete(req, resp) {
			return
		}
		out = resp.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := conn.Write(out); err != nil {
			return
		}
	}
}

func (m *mockListener) answer(req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{
			{ApiKey: kmsg.DescribeLogDirs.Int16(), MinVersion: 1, MaxVersion: cmp.Or(m.version, 4)},
		}
	case *kmsg.SASLAuthenticateResponse:
		r.ErrorCode = m.loginCode
	case *kmsg.DescribeLogDirsResponse:
		dir := kmsg.DescribeLogDirsResponseDir{Dir: "/data"}
		if req.(*kmsg.DescribeLogDirsRequest).Topics == nil { // an empty list asks for none
			for i := range max(m.topics, 1) {
				dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{
					Topic: fmt.Sprintf("%0249d", i), Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{Size: 7}},
				})
			}
		}
		r.ErrorCode, r.Dirs = m.errorCode, []kmsg.DescribeLogDirsResponseDir{dir}
	}
	return resp
}

// logDirs applies settings, and with them a client's file unless that is empty.
func logDirs(t *testing.T, settings, file string) (*brokerclient.Client, error) {
	t.Helper()
	if file != "" {
		name := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		settings += config.BrokerClientConfigKey + "=" + filepath.ToSlash(name) + "\n"
	}
	l, err := brokerclient.New(cmdtest.Settings(t, settings))
	if err == nil {
		l.Cluster = clusterOf()
		t.Cleanup(l.Close)
	}
	return l, err
}

func askDirs(t *testing.T, settings, file string, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	t.Helper()
	l, err := logDirs(t, settings, file)
	if err != nil {
		t.Fatal(err)
	}
	return l.AskLogDirs(t.Context(), b)
}

func brokerAt(listeners ...records.Endpoint) *image.Broker {
	return &image.Broker{ID: 101, IncarnationID: records.UUID{1}, EndPoints: listeners}
}

const onInternal = config.BrokerClientListenerKey + "=internal\n"

// credentials returns a client's file with a password, and a certificate for the same user.
func credentials(t *testing.T, ca *harness.CA) string {
	return "security.protocol=SASL_SSL\n" + plainLogin + strings.Join(ca.Stores(t, "sizer"), "\n") + "\n"
}

func TestWithoutSettingsOnlyPlaintextListenersAreAsked(t *testing.T) {
	var secured, open mockListener
	gone := mockListener{tls: new(tls.Config)} // it answers nothing
	b := brokerAt(secured.start(t, "A", saslPlaintext), gone.start(t, "B", plaintext), open.start(t, "C", plaintext))
	resp, err := askDirs(t, "", "", b)
	if err != nil || resp.Dirs[0].Topics[0].Partitions[0].Size != 7 {
		t.Fatal(resp, err)
	}
	b.EndPoints = b.EndPoints[:1]
	_, err = askDirs(t, "", "", b)
	cmdtest.CheckRefused(t, err, "no PLAINTEXT listener", config.BrokerClientListenerKey, config.BrokerClientConfigKey)
	if got := secured.received(); got != "" {
		t.Errorf("the listener with SASL got %q", got)
	}
}

func TestCredentialsReachOnlyTheNamedListener(t *testing.T) {
	ca := harness.NewCA(t)
	valid := ca.Client(t, "broker")
	named, other, open := mockListener{tls: valid}, mockListener{tls: valid}, mockListener{}
	b := brokerAt(other.start(t, "EXTERNAL", saslSSL), open.start(t, "FIRST", plaintext),
		named.start(t, "INTERNAL", saslSSL))
	if _, err := askDirs(t, onInternal, credentials(t, ca), b); err != nil {
		t.Fatal(err)
	}
	if got := named.received(); !strings.Contains(got, "hush-hush") || strings.Count(got, "sizer") != 2 {
		t.Errorf("the password or the certificate is missing in %q", got)
	}
	b.EndPoints = b.EndPoints[:2]
	_, err := askDirs(t, onInternal+waiver, credentials(t, ca), b)
	cmdtest.CheckRefused(t, err, "no listener INTERNAL")
	if got := other.received() + open.received(); got != "" {
		t.Errorf("the other listeners got %q", got)
	}
}

func TestCredentialsReachNoUnverifiedHost(t *testing.T) {
	ca := harness.NewCA(t)
	for name, tc := range map[string]struct {
		tls      *tls.Config
		protocol int16
		manual   bool
		want     string // in the error
		gets     string
	}{
		"registered over HTTP":   {ca.Client(t, "broker"), saslSSL, true, "HTTP API", ""},
		"registered without TLS": {nil, saslPlaintext, false, "with the protocol SASL_SSL", ""},
		"answers without TLS":    {nil, saslSSL, false, "TLS handshake", "connection"},
		"of another CA":          {harness.NewCA(t).Client(t, "broker"), saslSSL, false, "certificate", "connection"},
		"with another name":      {ca.Elsewhere(t), saslSSL, false, "127.0.0.1", "connection"},
	} {
		// The waiver allows a weaker file. It weakens none by itself.
		for _, settings := range []string{onInternal, onInternal + waiver} {
			m := mockListener{tls: tc.tls}
			b := brokerAt(m.start(t, "INTERNAL", tc.protocol))
			if tc.manual {
				b.IncarnationID = records.ZeroUUID
			}
			_, err := askDirs(t, settings, credentials(t, ca), b)
			if got := m.received(); got != tc.gets || err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("a broker %s got %q: %v", name, got, err)
			}
		}
	}
}

func TestFileThatExposesCredentialsNeedsTheWaiver(t *testing.T) {
	ca := harness.NewCA(t)
	stores := strings.Join(ca.Stores(t, "sizer"), "\n") + "\n"
	for file, tc := range map[string]struct {
		risk     string
		tls      *tls.Config
		protocol int16
	}{
		"security.protocol=SASL_PLAINTEXT\n" + plainLogin: {"without TLS", nil, saslPlaintext},
		"security.protocol=SSL\n" + stores + anyHost:      {"ssl.endpoint.identification.algorithm", ca.Elsewhere(t), ssl},
		credentials(t, ca) + anyHost:                      {"ssl.endpoint.identification.algorithm", ca.Elsewhere(t), saslSSL},
		"security.protocol=SASL_SSL\n" + plainLogin:       {"ssl.truststore.location", nil, -1},
	} {
		_, err := logDirs(t, onInternal, file)
		cmdtest.CheckRefused(t, err, tc.risk, config.BrokerClientUnverifiedKey)
		l, err := logDirs(t, onInternal+waiver, file)
		if err != nil || !strings.Contains(strings.Join(l.Warnings, ""), tc.risk) {
			t.Fatalf("with the waiver: %+v, %v", l, err)
		}
		if tc.protocol >= 0 { // a test has no public certificate
			m := mockListener{tls: tc.tls}
			if _, err := l.AskLogDirs(t.Context(), brokerAt(m.start(t, "INTERNAL", tc.protocol))); err != nil ||
				!strings.Contains(m.received(), "sizer") {
				t.Errorf("%s: %v", tc.risk, err)
			}
		}
	}
	if _, err := logDirs(t, onInternal, "security.protocol=SSL\n"+anyHost); err != nil {
		t.Errorf("a file without credentials: %v", err)
	}
}

func TestWrongFileIsRefused(t *testing.T) {
	ca := harness.NewCA(t)
	for _, tc := range [][3]string{
		{"", credentials(t, ca), config.BrokerClientListenerKey},
		{onInternal + config.BrokerClientConfigKey + "=/nowhere/c.properties\n", "", "/nowhere/c.properties"},
		{onInternal, "process.roles=controller\n" + cmdtest.SecureFile(t, ca), "security.protocol is missing"},
		{onInternal, "security.protocol=TLS\n", "does not exist"},
		{onInternal, credentials(t, ca) + "ssl.truststore.location=/nowhere/ca.pem\n", "/nowhere/ca.pem"},
		{onInternal, strings.Replace(credentials(t, ca), `hush";`, "hush", 1), "sasl.mechanism=PLAIN"},
	} {
		_, err := logDirs(t, tc[0], tc[1])
		if cmdtest.CheckRefused(t, err, config.BrokerClientConfigKey, tc[2]); strings.Contains(err.Error(), "hush") {
			t.Errorf("the error shows the password: %v", err)
		}
	}
}

func TestLogDirsHaveAVersionAndALimit(t *testing.T) {
	t.Parallel()
	highest := new(kmsg.DescribeLogDirsRequest).MaxVersion()
	for _, tc := range []struct {
		broker  *mockListener
		version int16
		want    string // in the error
	}{
		{broker: &mockListener{version: 3}, version: 3},
		{broker: &mockListener{version: highest + 1, topics: 50_000}, version: highest},
		{broker: &mockListener{version: -1}, want: "version of DescribeLogDirs"},
		{broker: &mockListener{topics: 70_000}, want: "frame length"},
		{broker: &mockListener{errorCode: kerr.ClusterAuthorizationFailed.Code}, want: "allow Describe on the cluster"},
	} {
		resp, err := askDirs(t, "", "", brokerAt(tc.broker.start(t, "PLAINTEXT", plaintext)))
		if tc.want != "" {
			cmdtest.CheckRefused(t, err, tc.want)
		} else if err != nil || resp.Version != tc.version || len(resp.Dirs[0].Topics) != max(tc.broker.topics, 1) {
			t.Errorf("a broker with the version %d: %v", tc.broker.version, err)
		}
	}
}

func TestQuestionAboutDisksAsksForNoPartition(t *testing.T) {
	var open mockListener
	l, _ := logDirs(t, "", "")
	if resp, err := l.AskDisks(t.Context(), brokerAt(open.start(t, "A", plaintext))); err != nil || len(resp.Dirs[0].Topics) > 0 {
		t.Fatal(resp, err)
	}
}

// BenchmarkAskDisks includes the time of the broker's side.
func BenchmarkAskDisks(b *testing.B) {
	var open mockListener
	l, _ := brokerclient.New(cmdtest.Settings(b, ""))
	l.Cluster = clusterOf()
	broker := brokerAt(open.start(b, "A", plaintext))
	for b.Loop() {
		if _, err := l.AskDisks(b.Context(), broker); err != nil {
			b.Fatal(err)
		}
	}
}
