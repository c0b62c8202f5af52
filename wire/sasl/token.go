package sasl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	franz "github.com/twmb/franz-go/pkg/sasl/oauth"

	"yakt/wire/internal/smallfile"
)

// The keys for a client's token. The login module has the same values in older files.
const (
	tokenURL     = "sasl.oauthbearer.token.endpoint.url"
	clientID     = "sasl.oauthbearer.client.credentials.client.id"
	clientSecret = "sasl.oauthbearer.client.credentials.client.secret"
	tokenScope   = "sasl.oauthbearer.scope"
	urlEncode    = "sasl.oauthbearer.header.urlencode"
)

// NewLogin returns the login that the sasl.* properties of a Kafka client describe.
func NewLogin(properties map[string]string) (Login, error) {
	mechanism, jaas := properties["sasl.mechanism"], properties["sasl.jaas.config"]
	if mechanism != OAuthBearer {
		return ParseLogin(mechanism, jaas)
	}
	m, err := parseModule(mechanism, jaas)
	if err != nil {
		return Login{}, err
	}
	token, err := tokenSource(properties, m)
	if err != nil {
		return Login{}, err
	}
	extensions := map[string]string{}
	for option, value := range m.options {
		if name, ok := strings.CutPrefix(option, "extension_"); ok {
			extensions[name] = value
		}
	}
	get := func(ctx context.Context) (franz.Auth, error) {
		text, err := token(ctx)
		if err != nil {
			return franz.Auth{}, fmt.Errorf("get a token from %s: %w", properties[tokenURL], err)
		}
		return franz.Auth{Token: text, Extensions: extensions}, nil
	}
	header := func(ctx context.Context) (string, error) {
		auth, err := get(ctx)
		return "Bearer " + auth.Token, err
	}
	return Login{mechanism: franz.Oauth(get), http: &httpLogin{header: header}}, nil
}

// tokenSource returns a function that gets a token: from a file, or from an issuer in exchange for
// the client's id and secret (RFC 6749, section 4.4).
func tokenSource(properties map[string]string, m loginModule) (func(context.Context) (string, error), error) {
	source, err := allowedURL(properties, tokenURL)
	if err != nil {
		return nil, err
	}
	if source.Scheme == "file" {
		return func(context.Context) (string, error) {
			text, err := smallfile.Read(source.Path)
			return strings.TrimSpace(string(text)), err
		}, nil
	}
	either := func(key, option string) string { return cmp.Or(properties[key], strings.TrimSpace(m.options[option])) }
	id, secret, scope := either(clientID, "clientId"), either(clientSecret, "clientSecret"), either(tokenScope, "scope")
	if id == "" || secret == "" {
		return nil, fmt.Errorf("the client has no id or secret; set %s and %s", clientID, clientSecret)
	}
	switch value := properties[urlEncode]; strings.ToLower(value) {
	case "true":
		id, secret, scope = url.QueryEscape(id), url.QueryEscape(secret), url.QueryEscape(scope)
	case "false", "": // against the RFC, but Kafka's default
	default:
		return nil, fmt.Errorf("%s: %q is not a boolean; use true or false", urlEncode, value)
	}
	form := "grant_type=client_credentials"
	if scope != "" {
		form += "&scope=" + scope
	}
	secure, err := issuerTLS(m.options)
	if err != nil {
		return nil, err
	}
	client := issuerClient(secure)
	return cacheToken(func(ctx context.Context) (string, time.Duration, error) {
		ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
		defer cancel()
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, source.String(), strings.NewReader(form))
		if err != nil {
			return "", 0, err
		}
		request.SetBasicAuth(id, secret)
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.Header.Set("Accept", "application/json")
		return requestToken(client, request)
	}), nil
}

// A token is kept for half of its life, but at most for longestKept, since the issuer may withdraw its key. A
// failure, or a token whose life is unknown, only serves the connections that are opened together.
const minTokenCacheTime, maxTokenCacheTime = time.Second, 5 * time.Minute

// cacheToken returns a function that asks the issuer only when the last answer is too old.
func cacheToken(fetch func(context.Context) (string, time.Duration, error)) func(context.Context) (string, error) {
	type answer struct {
		token string
		err   error
		until time.Time
	}
	latest := make(chan answer, 1) // empty while somebody asks
	latest <- answer{}
	return func(ctx context.Context) (string, error) {
		var a answer
		select {
		case a = <-latest:
			defer func() { latest <- a }()
		case <-ctx.Done():
			return "", ctx.Err()
		}
		if !time.Now().Before(a.until) {
			var life time.Duration
			if a.token, life, a.err = fetch(ctx); a.err != nil {
				life = 0
			}
			if ctx.Err() == nil {
				a.until = time.Now().Add(min(max(life/2, minTokenCacheTime), maxTokenCacheTime))
			}
		}
		return a.token, a.err
	}
}

// requestToken returns the access token of the issuer's response, or else its ID token, as Kafka
// does.
func requestToken(client *http.Client, request *http.Request) (token string, life time.Duration, _ error) {
	response, err := client.Do(request)
	if err != nil {
		return "", 0, err
	}
	defer response.Body.Close()
	var body struct {
		Access      string          `json:"access_token"`
		ID          string          `json:"id_token"`
		Error       string          `json:"error"`
		Seconds     json.RawMessage `json:"expires_in"` // some issuers put it in quotes
		Description string          `json:"error_description"`
	}
	err = json.NewDecoder(io.LimitReader(response.Body, maxResponseSize)).Decode(&body)
	token = strings.TrimSpace(cmp.Or(body.Access, body.ID))
	switch {
	case response.StatusCode/100 != 2 || body.Error != "":
		return "", 0, fmt.Errorf("the issuer answers %s %q; check the client's id, secret and scope, and %s",
			response.Status, strings.TrimSpace(body.Error+" "+body.Description), urlEncode)
	case err != nil:
		return "", 0, fmt.Errorf("read the issuer's response: %w", err)
	case token == "":
		return "", 0, errors.New("the issuer's response has no token; check the URL")
	}
	life, _ = time.ParseDuration(strings.Trim(string(body.Seconds), `"`) + "s")
	return token, life, nil
}

// allowedURL returns the URL of a key. Unless it has https, it must be in the list of allowed URLs.
// Otherwise a wrong setting could send any file to another host, or trust a network with the keys.
func allowedURL(properties map[string]string, key string) (*url.URL, error) {
	text := strings.TrimSpace(properties[key])
	if text == "" {
		return nil, fmt.Errorf("%s is missing; set it to a URL with https, or to a file", key)
	}
	source, err := url.Parse(text)
	if err != nil { // the error would quote a password in the URL
		return nil, fmt.Errorf("%s is not a valid URL; correct it", key)
	}
	if !slices.Contains([]string{"https", "http", "file"}, source.Scheme) {
		return nil, fmt.Errorf("%s: %s is not supported; use a URL with https, or a file", key, source.Redacted())
	}
	allowed := splitList(properties[allowedURLs])
	if (len(allowed) > 0 || source.Scheme != "https") && !slices.Contains(allowed, text) {
		return nil, fmt.Errorf("%s: %s is not allowed; add it to %s", key, source.Redacted(), allowedURLs)
	}
	return source, nil
}
