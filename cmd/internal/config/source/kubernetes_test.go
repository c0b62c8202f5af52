package source

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

const secretProviderLines = "config.providers=k8s\nconfig.providers.k8s.class=" + secretProviderClass + "\n"

// inPod starts an API server, and returns an input with the variables and the service account of a pod.
func inPod(t *testing.T, api http.HandlerFunc) Input {
	t.Helper()
	server := httptest.NewUnstartedServer(api)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)

	realDir, realBackoff := serviceAccountDir, firstAPIBackoff
	t.Cleanup(func() { serviceAccountDir, firstAPIBackoff = realDir, realBackoff })
	serviceAccountDir = t.TempDir()
	firstAPIBackoff = 0

	write(t, serviceAccountDir, "token", "token-of-hunter\n")
	write(t, serviceAccountDir, "namespace", "own")
	write(t, serviceAccountDir, "ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))

	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	return Input{Environ: []string{"KUBERNETES_SERVICE_HOST=" + host, "KUBERNETES_SERVICE_PORT=" + port}}
}

// serveSecrets answers as Kubernetes does for a pod that may get two Secrets.
func serveSecrets(w http.ResponseWriter, r *http.Request) {
	secrets := map[string]map[string][]byte{
		"/api/v1/namespaces/kafka/secrets/node": {"b.crt": []byte("hunter-b"), "a.crt": []byte("hunter-a"), "a.key": []byte("hunter-key")},
		"/api/v1/namespaces/own/secrets/login":  {"password": []byte("hunter2")},
	}
	data, mayGet := secrets[r.URL.Path]
	if !mayGet || r.Header.Get("Authorization") != "Bearer token-of-hunter" {
		http.Error(w, "hunter may not", http.StatusForbidden)
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]map[string][]byte{"data": data})
}

func TestSecretsAreReadOnceAndStayOutOfErrors(t *testing.T) {
	var requests atomic.Int32
	in := inPod(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		serveSecrets(w, r)
	})
	l, err := read(t, secretProviderLines+"key=${k8s:kafka/node:a.key}\nchain=${k8s:kafka/node:*.crt}\npw=${k8s:login:password}", in)
	if err != nil {
		t.Fatal(err)
	}

	for key, want := range map[string]string{"key": "hunter-key", "chain": "hunter-a\nhunter-b", "pw": "hunter2"} {
		if got := l.values[key]; got.Text != want || !got.Secret {
			t.Errorf("%s is %+v, want the secret %q", key, got, want)
		}
	}
	if requests.Load() != 2 {
		t.Errorf("%d requests, want one for each Secret", requests.Load())
	}
	says(t, l.Mask(errors.New(`"hunter-b" is no certificate`)).Error(), "[value of ${k8s:kafka/node:*.crt}]")
}

func TestSecretIsReadAfterTheAPIServerRecovers(t *testing.T) {
	var requests atomic.Int32
	in := inPod(t, func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			panic(http.ErrAbortHandler)
		case 2:
			w.WriteHeader(http.StatusServiceUnavailable)
		case 3:
			w.WriteHeader(http.StatusTooManyRequests)
		default:
			serveSecrets(w, r)
		}
	})
	l, err := read(t, secretProviderLines+"pw=${k8s:login:password}", in)
	if err != nil || l.text("pw") != "hunter2" {
		t.Errorf("got %q: %v", l.text("pw"), err)
	}
}

func TestUnreadableSecretIsAnErrorWithItsCause(t *testing.T) {
	answer := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }
	}
	for _, c := range []struct {
		api             http.HandlerFunc
		reference, want string
	}{
		{serveSecrets, "kafka/other:a", "may not read this Secret"},
		{serveSecrets, "kafka/node:*.p12", "no such key"},
		{serveSecrets, "kafka/node:[", "not a valid pattern"},
		{serveSecrets, "kafka/../pods/p:a", "names no Secret"},
		{answer(http.StatusNotFound, "hunter"), "login:password", "no such Secret"},
		{answer(http.StatusInternalServerError, "hunter"), "login:password", "status 500"},
		{answer(http.StatusOK, `{"data": {"password": "hunter2`), "login:password", "not a complete Secret"},
	} {
		_, err := read(t, secretProviderLines+"a=${k8s:"+c.reference+"}", inPod(t, c.api))
		if err == nil {
			t.Fatalf("%s is accepted, want %q", c.reference, c.want)
		}
		says(t, err.Error(), c.reference, c.want)
	}

	_, err := read(t, secretProviderLines+"a=${k8s:login:password}", Input{})
	if err == nil {
		t.Fatal("a Secret is read outside a pod")
	}
	says(t, err.Error(), "kubectl exec")
}

func TestTokenGoesOnlyToAServerWithThePodsCA(t *testing.T) {
	in := inPod(t, func(http.ResponseWriter, *http.Request) { t.Error("the server got a request") })
	write(t, serviceAccountDir, "ca.crt", "")

	_, err := read(t, secretProviderLines+"a=${k8s:login:password}", in)
	if err == nil {
		t.Fatal("the server is trusted")
	}
	says(t, err.Error(), "certificate")
}

func TestReadKeyAsksNoProviderForOtherKeys(t *testing.T) {
	in := inPod(t, func(http.ResponseWriter, *http.Request) { t.Error("the server got a request") })
	in.File = write(t, t.TempDir(), "f", secretProviderLines+"pw=${k8s:login:password}\nprocess.roles=broker")

	if roles, err := ReadKey(in, "process.roles"); roles != "broker" || err != nil {
		t.Errorf("got %q: %v", roles, err)
	}
}

func TestProviderPausesAsLongAsTheAPIServerAsks(t *testing.T) {
	headers := []string{"3", "soon", "99999999999", "Fri, 01 Jan 2500 00:00:00 GMT"}
	var requests atomic.Int32
	in := inPod(t, func(w http.ResponseWriter, r *http.Request) {
		if n := int(requests.Add(1)); n <= len(headers) {
			w.Header().Set("Retry-After", headers[n-1])
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		serveSecrets(w, r)
	})

	var pauses []time.Duration
	t.Cleanup(func() { afterAPIBackoff = time.After })
	afterAPIBackoff = func(pause time.Duration) <-chan time.Time {
		pauses = append(pauses, pause)
		return time.After(0)
	}
	_, err := read(t, secretProviderLines+"pw=${k8s:login:password}", in)
	if want := []time.Duration{3 * time.Second, 0, maxRetryAfter, maxRetryAfter}; err != nil || !slices.Equal(pauses, want) {
		t.Errorf("the pauses are %v, want %v: %v", pauses, want, err)
	}
}
