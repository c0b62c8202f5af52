package sasl

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"yakt/wire/ssl"
)

const (
	fetchTimeout    = 5 * time.Second
	maxResponseSize = 1 << 20
)

// keySet has the public keys of an issuer (JWKS, RFC 7517). It loads them again when they are old,
// or when a token names an unknown key. A login that notices this before KeepKeys waits for them.
type keySet struct {
	url             string // empty: a local file
	read            func(context.Context) ([]byte, error)
	refreshInterval time.Duration // between two loads
	retryBackoff    time.Duration // before the next load after a failure, or because of an unknown key

	loading sync.Mutex
	latest  atomic.Pointer[loadedKeys]
}

// loadedKeys is the result of the last load. It is immutable.
type loadedKeys struct {
	keys    []jose.JSONWebKey
	text    []byte    // of the keys
	started time.Time // of the last attempt
	err     error     // of the last attempt; the keys are then those before it
}

// matching returns the keys with an id. A token without one may belong to any key.
func (k *loadedKeys) matching(id string) (keys []jose.JSONWebKey) {
	if k == nil {
		return nil
	}
	for _, key := range k.keys {
		if id == "" || key.KeyID == id {
			keys = append(keys, key)
		}
	}
	return keys
}

// findOrLoad returns the keys with an id. It returns an error if the last load failed and no key matches,
// because the next one may bring the key.
func (s *keySet) findOrLoad(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	keys := s.latest.Load().matching(id)
	if len(keys) > 0 && !s.loading.TryLock() {
		return keys, nil // another login loads them
	}
	if len(keys) == 0 {
		s.loading.Lock()
	}
	defer s.loading.Unlock()
	if s.loadIsDue(id) {
		s.reload(context.WithoutCancel(ctx)) // one client that gives up must not fail the others
	}
	last := s.latest.Load()
	keys = last.matching(id)
	if len(keys) == 0 {
		return nil, last.err
	}
	return keys, nil
}

// loadIsDue reports whether a login with this key must load the keys.
func (s *keySet) loadIsDue(id string) bool {
	last := s.latest.Load()
	if last == nil {
		return true
	}
	interval := s.refreshInterval
	if last.err != nil || len(last.matching(id)) == 0 {
		interval = s.retryBackoff
	}
	return time.Since(last.started) >= interval
}

// reload loads the keys. The caller holds the lock.
func (s *keySet) reload(ctx context.Context) {
	known := s.latest.Load()
	next := &loadedKeys{started: time.Now()}
	next.keys, next.text, next.err = s.load(ctx)
	if next.err != nil && known != nil {
		next.keys, next.text = known.keys, known.text
	}
	s.latest.Store(next)
}

func (s *keySet) load(ctx context.Context) (keys []jose.JSONWebKey, text []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	text, err = s.read(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("load the keys for tokens: %w", err)
	}
	keys, err = parseKeys(text)
	return keys, text, err
}

// issuerClient returns a client for an issuer of tokens. secure is nil for the CAs of the system.
func issuerClient(secure *ssl.TLS) *http.Client {
	transport := &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		DisableKeepAlives: true, // a connection an hour
		TLSClientConfig:   &tls.Config{MinVersion: tls.VersionTLS12},
	}
	if secure != nil {
		transport.Proxy = nil
		transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			return dialTLS(ctx, network, address, secure)
		}
	}
	return &http.Client{Transport: transport, CheckRedirect: checkRedirect}
}

// urlReader returns a reader of a URL.
func urlReader(url string, client *http.Client) func(context.Context) ([]byte, error) {
	return func(ctx context.Context) ([]byte, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return nil, err
		}
		response, err := client.Do(request)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s answers %s", request.URL.Redacted(), response.Status)
		}
		return io.ReadAll(io.LimitReader(response.Body, maxResponseSize))
	}
}

func dialTLS(ctx context.Context, network, address string, secure *ssl.TLS) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	opened, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn, err := secure.Client(ctx, opened, host)
	if err != nil {
		opened.Close()
		return nil, err
	}
	return conn, nil
}

// checkRedirect refuses redirections to plain text, where another host could replace the keys.
func checkRedirect(request *http.Request, before []*http.Request) error {
	if request.URL.Scheme != "https" || len(before) > 5 {
		return errors.New("the redirection is not allowed; set the final URL")
	}
	return nil
}

// publishedKey has the fields of a JWK that matter. Kafka reads them leniently and go-jose does
// not. It would also refuse a key for a flaw in another field, such as a thumbprint.
type publishedKey struct {
	Type      string `json:"kty"`
	ID        string `json:"kid,omitempty"`
	Use       string `json:"use,omitempty"`
	Algorithm string `json:"alg,omitempty"`
	Curve     string `json:"crv,omitempty"`
	N         string `json:"n,omitempty"`
	E         string `json:"e,omitempty"`
	X         string `json:"x,omitempty"`
	Y         string `json:"y,omitempty"`
	Private   string `json:"d,omitempty"`
}

// parseKeys returns the public keys for signatures in a JWKS.
func parseKeys(text []byte) (keys []jose.JSONWebKey, err error) {
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("the keys for tokens are not a JWKS: %w", err)
	}
	for _, raw := range set.Keys {
		if key, err := parseKey(raw); err == nil && key.IsPublic() && key.Use != "enc" {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("the keys for tokens have no public key for signatures")
	}
	return keys, nil
}

var (
	toRawURL        = strings.NewReplacer("=", "", "+", "-", "/", "_")
	coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}
)

// parseKey also accepts numbers with padding, in standard base64, or with too few or too many
// leading zeros.
func parseKey(raw []byte) (key jose.JSONWebKey, err error) {
	var k publishedKey
	if err := json.Unmarshal(raw, &k); err != nil {
		return key, err
	}
	for _, field := range []*string{&k.N, &k.E, &k.X, &k.Y} {
		number, err := base64.RawURLEncoding.DecodeString(toRawURL.Replace(*field))
		if err != nil {
			return key, err
		}
		if n, size := new(big.Int).SetBytes(number), coordinateBytes[k.Curve]; n.Sign() > 0 && n.BitLen() <= 8*size {
			number = n.FillBytes(make([]byte, size))
		}
		*field = base64.RawURLEncoding.EncodeToString(number)
	}
	strict, err := json.Marshal(k)
	if err == nil {
		err = key.UnmarshalJSON(strict)
	}
	return key, err
}
