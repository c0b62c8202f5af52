package http

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

// webTimeout limits one request. It is long because the machine may be busy.
const webTimeout = time.Minute

// answer is an HTTP response.
type answer struct {
	Status int
	Type   string
	Body   []byte
}

func (a answer) String() string { return fmt.Sprintf("%d %s", a.Status, a.Body) }

// ask sends one request and returns the response. Without a client it opens a new connection.
func ask(ctx context.Context, client *http.Client, method, url, body string) (answer, error) {
	if client == nil {
		client = unpooled
	}
	ctx, cancel := context.WithTimeout(ctx, webTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return answer{}, err
	}
	response, err := client.Do(request)
	if err != nil {
		return answer{}, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return answer{response.StatusCode, response.Header.Get("Content-Type"), text}, err
}

// unpooled keeps no connections, so a test that restarts the server never uses a dead one.
var unpooled = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// must sends a request and returns the decoded response. The test fails unless the status is 2xx.
func must[T any](t testing.TB, y *harness.Yakt, method, path, body string) T {
	t.Helper()
	a, err := ask(t.Context(), nil, method, "http://"+y.Addr+path, body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	if a.Status/100 != 2 {
		t.Fatalf("%s %s %s: %v", method, path, body, a)
	}
	var v T
	if err := json.Unmarshal(a.Body, &v); err != nil {
		t.Fatalf("%s %s: %v in %s", method, path, err, a.Body)
	}
	return v
}

// registerBrokers registers brokers over HTTP.
func registerBrokers(t testing.TB, y *harness.Yakt, ids ...int) {
	t.Helper()
	for _, id := range ids {
		body := fmt.Sprintf(`{"brokerId":%d,"brokerHost":"127.0.0.1","brokerPort":%d}`, id, 20000+id)
		must[any](t, y, "POST", "/register_broker", body)
	}
}

// decode parses JSON and keeps numbers as text, so that large ones stay exact.
func decode(text []byte) (any, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var v any
	err := d.Decode(&v)
	return v, err
}

// expect sends a request and returns the body of the response. The test fails unless that has a status and contains
// a text.
func expect(t testing.TB, y *harness.Yakt, method, path, body string, status int, part string) string {
	t.Helper()
	a, err := ask(t.Context(), nil, method, "http://"+y.Addr+path, body)
	if err != nil || a.Status != status || !strings.Contains(string(a.Body), part) {
		t.Errorf("%s %s %s: %v %v, want %d with %s", method, path, body, a, err, status, part)
	}
	return string(a.Body)
}

// startWithAuthorizer starts a controller that has ACLs, and lets the test do everything.
func startWithAuthorizer(t testing.TB, flags ...string) *harness.Yakt {
	t.Helper()
	file := propertiesFile(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	return harness.StartYakt(t, append(flags, "--config", file)...)
}
