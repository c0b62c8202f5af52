package sasl

// This file makes the connections to an issuer, which is the service that signs the tokens of OAUTHBEARER. A server
// fetches the issuer's public keys over them, and a client its token. Whoever can replace those keys can log in as any
// user. So this file also decides which URLs and redirections are allowed.

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"yakt/wire/ssl"
)

const (
	// fetchTimeout limits one request to the issuer, from the dial to the end of the response.
	fetchTimeout = 5 * time.Second
	// maxResponseSize is the number of bytes that are read of a response. The rest is ignored.
	maxResponseSize = 1 << 20
	// maxRedirects is the number of redirections that one request follows.
	maxRedirects = 5
)

// allowedURL returns the URL that a key of the properties has. Unless it has https, it must be in the list of allowed
// URLs. Otherwise a wrong setting could send any file to another host as a token, or trust a network with the keys.
// If there is such a list, it limits the URLs with https too.
func allowedURL(properties map[string]string, key string) (*url.URL, error) {
	text := strings.TrimSpace(properties[key])
	if text == "" {
		return nil, fmt.Errorf("%s is missing; set it to a URL with https, or to a file", key)
	}
	source, err := url.Parse(text)
	if err != nil {
		// The parser's error is left out, because it would quote a password in the URL.
		return nil, fmt.Errorf("%s is not a valid URL; correct it", key)
	}
	if !slices.Contains([]string{"https", "http", "file"}, source.Scheme) {
		return nil, fmt.Errorf("%s: %s is not supported; use a URL with https, or a file", key, source.Redacted())
	}

	allowed := splitList(properties[allowedURLs])
	mustBeListed := len(allowed) > 0 || source.Scheme != "https"
	if mustBeListed && !slices.Contains(allowed, text) {
		return nil, fmt.Errorf("%s: %s is not allowed; add it to %s", key, source.Redacted(), allowedURLs)
	}
	return source, nil
}

// issuerTLS returns the TLS for connections to the issuer, from the options ssl.* of a login module. Without such
// options it returns nil, which stands for the CAs of the system.
func issuerTLS(options map[string]string) (*ssl.TLS, error) {
	properties := map[string]string{}
	for name, value := range options {
		if strings.HasPrefix(name, "ssl.") {
			properties[name] = value
		}
	}

	if len(properties) == 0 {
		return nil, nil
	}
	return ssl.New(properties, ssl.Client)
}

// issuerClient returns an HTTP client for the issuer. secure is the result of issuerTLS.
func issuerClient(secure *ssl.TLS) *http.Client {
	transport := &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		DisableKeepAlives: true, // Requests are rare: by default, the keys are fetched once an hour.
		TLSClientConfig:   &tls.Config{MinVersion: tls.VersionTLS12},
	}
	if secure != nil {
		// net/http does not use DialTLSContext for TLS through a proxy, so the options would have no effect.
		transport.Proxy = nil
		transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			return dialTLS(ctx, network, address, secure)
		}
	}
	return &http.Client{Transport: transport, CheckRedirect: checkRedirect}
}

// dialTLS connects to an address, and does the handshake of TLS with its host.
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

// checkRedirect refuses too many redirections, and those to plain text, where another host could replace the keys.
func checkRedirect(request *http.Request, earlier []*http.Request) error {
	if request.URL.Scheme != "https" {
		return errors.New("the issuer redirects to a URL without https; configure a URL that needs no redirect")
	}
	if len(earlier) > maxRedirects {
		return fmt.Errorf("the issuer redirects more than %d times; configure a URL that needs no redirect",
			maxRedirects)
	}
	return nil
}

// urlReader returns a function that sends GET to a URL, and returns the body of the response.
func urlReader(source string, client *http.Client) func(context.Context) ([]byte, error) {
	return func(ctx context.Context) ([]byte, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, source, nil)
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
