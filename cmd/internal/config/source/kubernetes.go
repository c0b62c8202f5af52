package source

// This file replaces Strimzi's KubernetesSecretConfigProvider. Strimzi mounts no certificates into its pods, and writes
// ${NAME:NAMESPACE/SECRET:KEY} instead. KEY may be a pattern such as *.crt, whose matches are joined in the order of
// their names.
//
// The provider reads each Secret with one GET, as the pod's service account. Its values stay in memory.

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// secretProviderClass is the Java class that this file replaces.
	secretProviderClass = "io.strimzi.kafka.KubernetesSecretConfigProvider"

	// maxSecretBytes limits a response. A Secret has at most 1 MiB, which Base64 and annotations make larger.
	maxSecretBytes = 4 << 20
	// apiRequestTimeout limits one request to the API server.
	apiRequestTimeout = 10 * time.Second
	// apiAttempts is how often a request is sent while the API server is unreachable or overloaded. After that the
	// process exits, and Kubernetes starts it again.
	apiAttempts = 7
	// maxRetryAfter limits a pause that the API server asks for, so that a wrong header cannot hold up a start for good.
	maxRetryAfter = 30 * time.Second
)

// Tests replace these variables.
var (
	// serviceAccountDir is where Kubernetes puts a pod's token, its namespace and the CA of the API server.
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
	// firstAPIBackoff is the pause after the first failed request. Each further pause is twice as long.
	firstAPIBackoff = 250 * time.Millisecond
	// afterAPIBackoff begins such a pause.
	afterAPIBackoff = time.After
)

// secretPath matches SECRET or NAMESPACE/SECRET, so a reference cannot name another resource of the API.
var secretPath = regexp.MustCompile(`^(?:([a-z0-9][a-z0-9-]*)/)?([a-z0-9][a-z0-9.-]*)$`)

// newSecretProvider returns a provider of the values in Kubernetes' Secrets.
func newSecretProvider(params parameters) (provider, error) {
	separator, isSet, err := params.get("separator")
	if err != nil {
		return nil, err
	}
	if !isSet {
		separator = "\n"
	}
	api, err := newAPIServer(params.list.env)
	if err != nil {
		return nil, err
	}

	// Each Secret is read only once, so a key and its certificate belong together even if they are renewed meanwhile.
	type readResult struct {
		data map[string][]byte
		err  error
	}
	secrets := map[string]readResult{}

	return func(name, pattern string) (string, error) {
		secret, wasRead := secrets[name]
		if !wasRead {
			secret.data, secret.err = api.readSecret(name)
			secrets[name] = secret
		}
		if secret.err != nil {
			return "", secret.err
		}
		return joinMatches(secret.data, pattern, separator)
	}, nil
}

// joinMatches returns the values of the keys that match a pattern.
func joinMatches(data map[string][]byte, pattern, separator string) (string, error) {
	var values []string
	for _, key := range slices.Sorted(maps.Keys(data)) {
		matches, err := path.Match(pattern, key)
		if err != nil {
			return "", errors.New("the key is not a valid pattern; write one such as *.crt")
		}
		if matches {
			values = append(values, string(data[key]))
		}
	}

	if len(values) == 0 {
		return "", errors.New("the Secret has no such key; add it")
	}
	return strings.Join(values, separator), nil
}

// apiServer is the API server of the cluster in which this process runs.
type apiServer struct {
	addr  string
	token string
	// namespace is that of this pod.
	namespace string
	// transport uses no proxy and follows no redirect, so the token goes to no other server.
	transport *http.Transport
}

// newAPIServer finds the API server by the variables and the files that Kubernetes gives each pod.
func newAPIServer(env map[string]string) (*apiServer, error) {
	host := env["KUBERNETES_SERVICE_HOST"]
	port := env["KUBERNETES_SERVICE_PORT"]
	if host == "" || port == "" {
		return nil, errors.New("only a process in a pod can read Secrets; run this command there, with kubectl exec")
	}

	files := map[string]string{}
	for _, name := range []string{"token", "namespace", "ca.crt"} {
		content, err := os.ReadFile(filepath.Join(serviceAccountDir, name))
		if err != nil {
			return nil, fmt.Errorf("%w; mount the service account token in the pod", err)
		}
		files[name] = strings.TrimSpace(string(content))
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(files["ca.crt"])) // Without a certificate, each handshake fails.
	return &apiServer{
		addr:      net.JoinHostPort(host, port),
		token:     files["token"],
		namespace: files["namespace"],
		transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}},
	}, nil
}

// readSecret returns the data of the Secret that the path in a reference names.
func (a *apiServer) readSecret(name string) (map[string][]byte, error) {
	groups := secretPath.FindStringSubmatch(name)
	if groups == nil {
		return nil, errors.New("the path names no Secret; write ${PROVIDER:NAMESPACE/SECRET:KEY}")
	}
	namespace := groups[1]
	if namespace == "" {
		namespace = a.namespace
	}
	url := fmt.Sprintf("https://%s/api/v1/namespaces/%s/secrets/%s", a.addr, namespace, groups[2])

	backoff := firstAPIBackoff
	for attempt := 1; ; attempt++ {
		data, err := a.get(url)
		transient, mayPass := errors.AsType[transientError](err)
		if !mayPass || attempt == apiAttempts {
			return data, err
		}
		<-afterAPIBackoff(max(backoff, transient.retryAfter))
		backoff *= 2
	}
}

// A transientError may be over soon.
type transientError struct {
	error
	// retryAfter is the pause that the server has asked for, or 0.
	retryAfter time.Duration
}

// retryAfter reads the header Retry-After, which has seconds or a date. It returns 0 without a valid one.
func retryAfter(header http.Header) time.Duration {
	text := header.Get("Retry-After")
	if date, err := http.ParseTime(text); err == nil {
		return min(time.Until(date), maxRetryAfter)
	}
	seconds, _ := strconv.ParseUint(text, 10, 16) // A number that is too large gives the largest one.
	return min(time.Duration(seconds)*time.Second, maxRetryAfter)
}

// get asks once for a Secret. No error quotes the response.
func (a *apiServer) get(url string) (map[string][]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), apiRequestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Accept", "application/json")

	response, err := a.transport.RoundTrip(request)
	if err != nil {
		return nil, transientError{error: fmt.Errorf("no answer from Kubernetes' API server at %s: %w", a.addr, err)}
	}
	defer response.Body.Close()

	switch status := response.StatusCode; {
	case status == http.StatusNotFound:
		return nil, errors.New("there is no such Secret; create it, or correct its name")
	case status == http.StatusForbidden:
		return nil, errors.New("the pod may not read this Secret; grant its service account the verb get with a Role")
	case status != http.StatusOK:
		err := fmt.Errorf("the API server of Kubernetes answers with the status %d", status)
		if status == http.StatusTooManyRequests || status >= http.StatusInternalServerError {
			return nil, transientError{error: err, retryAfter: retryAfter(response.Header)}
		}
		return nil, err
	}

	var secret struct {
		Data map[string][]byte `json:"data"` // The decoder undoes Base64.
	}
	if json.NewDecoder(io.LimitReader(response.Body, maxSecretBytes)).Decode(&secret) != nil {
		return nil, transientError{error: errors.New("the response of the Kubernetes API server is not a complete Secret")}
	}
	return secret.Data, nil
}
