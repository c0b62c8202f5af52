package http

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"golang.org/x/sync/errgroup"

	"yakt/controller"
	"yakt/httpapi"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// result is the outcome of one request with one credential.
type result string

const (
	nothing result = "-"       // the node does not accept the credential
	denied  result = "denied"  // a right is missing
	answers result = "answers" // also with an error, because most requests make no sense
)

// credential is the proof of a client's identity.
type credential struct {
	name           string
	tls            *tls.Config // nil: plain text
	user, password string      // for PLAIN and basic authentication
	token          string      // for OAUTHBEARER and bearer authentication
	want           result      // for a path that is neither public nor own
	raft           bool        // it is that of a controller
}

// path is one way into a node.
type path struct {
	name   string
	public bool // needs no login
	own    bool // needs no right, because it only concerns things of the client
	tokens bool // own, but not for anonymous clients
	raft   bool // needs a controller
	try    func(context.Context, *harness.Yakt, credential) result
}

// allowed reports whether the rules allow a result. With certificates, no connection exists without
// a valid one.
func (p path) allowed(r result, c credential, certificates bool) bool {
	switch {
	case p.raft:
		return (r == answers) == c.raft
	case p.public && (c.want != nothing || !certificates), p.own && c.want == denied,
		p.tokens && c.want == denied && c.tls != nil:
		return r == answers
	}
	return r == c.want
}

// publicAPIs come before the login.
var publicAPIs = []kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}

// ownAPIs list resources that the client may describe. DescribeCluster has the addresses that it
// connects to.
var ownAPIs = []kmsg.Key{kmsg.ListGroups, kmsg.ListTransactions, kmsg.DescribeCluster}

// tokenAPIs handle the tokens of the client.
var tokenAPIs = []kmsg.Key{kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken}

const (
	newBroker = `{"brokerId":5,"brokerHost":"h","brokerPort":1}`
	newACL    = `{"resourceType":"GROUP","resourceName":"g","principal":"User:bob","operation":"READ","permissionType":"ALLOW"}`
)

// routes has a request for each route of HTTP.
var routes = map[string]struct {
	url, body   string
	public, own bool
}{
	"GET /livez":                      {url: "/livez", public: true},
	"GET /readyz":                     {url: "/readyz", public: true},
	"GET /metrics":                    {url: "/metrics"},
	"GET /get_metadata":               {url: "/get_metadata"},
	"GET /get_all_brokers":            {url: "/get_all_brokers"},
	"GET /get_broker/{broker_id}":     {url: "/get_broker/101"},
	"GET /get_topic/{topic_name}":     {url: "/get_topic/t"},
	"GET /get_partitions":             {url: "/get_partitions?topic=t"},
	"GET /get_producer_ids":           {url: "/get_producer_ids"},
	"GET /broker_mgmt/{timestamp}":    {url: "/broker_mgmt/0"},
	"GET /client_mgmt/{timestamp}":    {url: "/client_mgmt/0", own: true}, // shows only visible topics
	"POST /register_broker":           {url: "/register_broker", body: newBroker},
	"PUT /delete_broker/{broker_id}":  {url: "/delete_broker/6"},
	"PUT /broker_registration_change": {url: "/broker_registration_change", body: `{"brokerId":6,"fenced":true}`},
	"POST /create_topic":              {url: "/create_topic", body: `{"name":"t"}`},
	"POST /create_partition":          {url: "/create_partition", body: `{"topicName":"t"}`},

	"POST /register_producer/{broker_id}": {url: "/register_producer/6"},

	"GET /v1/topics":           {url: "/v1/topics", own: true}, // shows only visible topics
	"POST /v1/topics":          {url: "/v1/topics", body: `{"name":"t"}`},
	"POST /v1/previews/topics": {url: "/v1/previews/topics", body: `{"topics":[{"name":"t"}]}`, own: true}, // refuses each topic
	"GET /v1/topics/{name}":    {url: "/v1/topics/t"},
	"PATCH /v1/topics/{name}":  {url: "/v1/topics/t", body: `{"numPartitions":2}`},
	"DELETE /v1/topics/{name}": {url: "/v1/topics/t"},
	"GET /v1/brokers":          {url: "/v1/brokers"},
	"GET /v1/disks":            {url: "/v1/disks"},
	"GET /v1/brokers/{id}":     {url: "/v1/brokers/101"},

	"DELETE /v1/brokers/{id}":              {url: "/v1/brokers/6"},
	"POST /v1/brokers/{id}/resume-queries": {url: "/v1/brokers/6/resume-queries"},
	"POST /v1/elections":                   {url: "/v1/elections", body: `{"topic":"none"}`},
	"GET /v1/loss":                         {url: "/v1/loss"},
	"POST /v1/loss/accept":                 {url: "/v1/loss/accept", body: `{}`},

	"GET /v1/acls":        {url: "/v1/acls"},
	"GET /v1/acls/check":  {url: "/v1/acls/check?principal=User:bob&operation=READ&resourceType=TOPIC&resourceName=t"},
	"POST /v1/acls":       {url: "/v1/acls", body: newACL},
	"POST /v1/acls/batch": {url: "/v1/acls/batch", body: `{"acls":[` + newACL + `]}`},
	"DELETE /v1/acls":     {url: "/v1/acls?principal=User:nobody"},

	"GET /v1/quotas":    {url: "/v1/quotas"},
	"PATCH /v1/quotas":  {url: "/v1/quotas?user=nobody", body: `{"quotas":{"producer_byte_rate":1}}`},
	"DELETE /v1/quotas": {url: "/v1/quotas?user=nobody"},

	"GET /v1/users":           {url: "/v1/users"},
	"GET /v1/users/{name}":    {url: "/v1/users/nobody"},
	"PUT /v1/users/{name}":    {url: "/v1/users/bob", body: `{"password":"bob-secret"}`},
	"DELETE /v1/users/{name}": {url: "/v1/users/nobody"},

	"POST /v1/apply":      {url: "/v1/apply", body: `{"topics":[{"name":"t"}]}`},
	"POST /v1/diff":       {url: "/v1/diff", body: `{"topics":[{"name":"t"}]}`, own: true}, // refuses each object
	"POST /v1/diff/salts": {url: "/v1/diff/salts", body: `{"users":["bob"]}`},

	"GET /v1/manifests": {url: "/v1/manifests"},

	"GET /v1/caller":     {url: "/v1/caller", own: true},
	"GET /v1/features":   {url: "/v1/features", own: true}, // ApiVersions shows the same
	"PATCH /v1/features": {url: "/v1/features", body: `{"features":{"none":1}}`},

	"GET /v1/reassignments":    {url: "/v1/reassignments"},
	"POST /v1/reassignments":   {url: "/v1/reassignments", body: `{"partitions":[{"topic":"none","partition":0,"replicas":[5]}]}`},
	"DELETE /v1/reassignments": {url: "/v1/reassignments?all=true"},
	"POST /v1/reassignments/cancellations": {
		url: "/v1/reassignments/cancellations", body: `{"partitions":[{"topic":"none","partition":0}]}`,
	},

	"GET /v1/cluster/configs":           {url: "/v1/cluster/configs"},
	"PATCH /v1/cluster/configs":         {url: "/v1/cluster/configs", body: `{"configs":{"a":"b"}}`},
	"DELETE /v1/cluster/configs/{name}": {url: "/v1/cluster/configs/a"},

	"GET /v1/brokers/{id}/configs":           {url: "/v1/brokers/6/configs"},
	"PATCH /v1/brokers/{id}/configs":         {url: "/v1/brokers/6/configs", body: `{"configs":{"a":"b"}}`},
	"DELETE /v1/brokers/{id}/configs/{name}": {url: "/v1/brokers/6/configs/a"},

	"GET /v1/goals":  {url: "/v1/goals"},
	"POST /v1/goals": {url: "/v1/goals", body: `{"add":[{"kind":"rebalance"}]}`},

	"GET /v1/policies":  {url: "/v1/policies"},
	"POST /v1/policies": {url: "/v1/policies", body: `{"unprotect":["t"]}`},

	"POST /v1/policies/try": {url: "/v1/policies/try", body: `{}`},

	"GET /v1/events":      {url: "/v1/events"},
	"GET /v1/health":      {url: "/v1/health"},
	"GET /v1/why/{topic}": {url: "/v1/why/t"},
	"GET /v1/can-stop":    {url: "/v1/can-stop?ids=1"},

	"GET /openapi.json": {url: "/openapi.json", own: true},
	"GET /":             {url: "/", own: true},
	"GET /page/{file}":  {url: "/page/main.js", own: true},

	"GET /debug/pprof/*":       {url: "/debug/pprof/"},
	"GET /debug/pprof/profile": {url: "/debug/pprof/profile?seconds=1"},
	"GET /debug/pprof/symbol":  {url: "/debug/pprof/symbol"},
	"GET /debug/pprof/trace":   {url: "/debug/pprof/trace?seconds=1"},
}

// TestEveryPathNeedsItsCredential sends a request on every path of a node, with every kind of
// credential. The node lists its APIs, and the router its routes. So a new one has to follow the
// rules, or needs another one here. With -v, the test prints the table.
func TestEveryPathNeedsItsCredential(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca, stranger, tokens := harness.NewCA(t), harness.NewCA(t), newIssuer(t)
	authorizer := []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:controller;User:admin",
	}
	logins := append(tokens.properties(t),
		"listener.security.protocol.map=CONTROLLER:SASL_SSL",
		"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER",
		"listener.name.controller.plain.sasl.jaas.config="+
			"org.apache.kafka.common.security.plain.PlainLoginModule required "+
			`user_admin="admin-secret" user_alice="alice-secret";`)
	anyone, forged, controller := ca.Client(t, ""), stranger.Client(t, "admin"), ca.Client(t, "controller")
	forged.RootCAs = anyone.RootCAs
	t.Run("SSL", func(t *testing.T) {
		y := ca.Yakt(t, "controller", authorizer...)
		health := harness.FreeAddr(t)
		y.Args = append(y.Args, "--health", health)
		y.Start(t)
		checkHealthAddress(t, health)
		checkPaths(t, y, true, []credential{
			{name: "none", tls: anyone, want: nothing},
			{name: "another CA", tls: forged, want: nothing},
			{name: "expired", tls: ca.Expired(t, "admin"), want: nothing},
			{name: "alice", tls: ca.Client(t, "alice"), want: denied},
			{name: "admin", tls: ca.Client(t, "admin"), want: answers},
			{name: "controller", tls: controller, want: answers, raft: true},
		})
	})
	t.Run("SSL with a certificate each", func(t *testing.T) {
		q := harness.ListedQuorum(t)
		var voter tls.Certificate
		for i, y := range q.Nodes {
			name := fmt.Sprint("c", i+1)
			y.TLS = ca.Client(t, "admin")
			y.Configure(t, append(ca.Stores(t, name), authorizer[0], "super.users=User:c1;User:c2;User:c3;User:admin",
				"listener.security.protocol.map=CONTROLLER:SSL", "ssl.client.auth=required",
				"ssl.principal.mapping.rules=RULE:^CN=([^,]+),.*$/$1/", harness.SteadyLeader)...)
			file := filepath.Join(ca.Dir, name+".pem")
			var err error
			if voter, err = tls.LoadX509KeyPair(file, file); err != nil {
				t.Fatal(err)
			}
		}
		q.StartAll(t)
		third := anyone.Clone()
		third.Certificates = []tls.Certificate{voter}
		checkPaths(t, q.Nodes[0], true, []credential{
			{name: "alice", tls: ca.Client(t, "alice"), want: denied},
			{name: "admin", tls: ca.Client(t, "admin"), want: answers},
			{name: "c3's name", tls: ca.Client(t, "c3"), want: answers},
			{name: "c3", tls: third, want: answers, raft: true},
		})
	})
	t.Run("SASL_SSL", func(t *testing.T) {
		listed := append(logins, "yakt.controller.principals=User:controller")
		y := ca.Yakt(t, "controller", append(listed, authorizer...)...)
		y.Start(t)
		checkPaths(t, y, false, []credential{
			{name: "none", tls: anyone, want: nothing},
			{name: "wrong", tls: anyone, user: "admin", password: "guess", want: nothing},
			{name: "expired", tls: anyone, token: tokens.token(t, "admin", -time.Hour), want: nothing},
			{name: "alice", tls: anyone, user: "alice", password: "alice-secret", want: denied},
			{name: "admin", tls: anyone, user: "admin", password: "admin-secret", want: answers},
			{name: "token", tls: anyone, token: tokens.token(t, "admin", time.Hour), want: answers},
			{name: "controller", tls: controller, want: answers, raft: true},
		})
		for life, want := range map[time.Duration]string{time.Hour: "", -time.Hour: "SASL_AUTHENTICATION_FAILED"} {
			file := propertiesFile(t, append(ca.Stores(t, "alice"),
				tokens.clientProperties(t, tokens.token(t, "admin", life))...)...)
			out, err := harness.RunYakt(t, "quorum", "status", "--server", y.Addr, "--command-config", file)
			if (err == nil) != (want == "") || !strings.Contains(out, want) {
				t.Errorf("a command with a token that ends in %v: %v, %s", life, err, out)
			}
		}
	})
	t.Run("PLAINTEXT", func(t *testing.T) {
		y := harness.StartYakt(t, "--config", propertiesFile(t, authorizer...))
		checkPaths(t, y, false, []credential{{name: "none", want: denied}})
	})
}

// checkPaths tries all paths of a node, many at once.
func checkPaths(t *testing.T, y *harness.Yakt, certificates bool, credentials []credential) {
	t.Helper()
	paths := append(append(kafkaPaths(t, y), httpPaths(t)...), path{name: "raft", raft: true, try: tryRaft})
	results := make([][]result, len(paths))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var all errgroup.Group
	all.SetLimit(8) // with more TLS handshakes at once, a slow node would let the oldest expire
	for i, p := range paths {
		results[i] = make([]result, len(credentials))
		for j, c := range credentials {
			all.Go(func() error {
				results[i][j] = p.try(ctx, y, c)
				return nil
			})
		}
	}
	_ = all.Wait()
	table := new(bytes.Buffer)
	w := tabwriter.NewWriter(table, 0, 0, 2, ' ', 0)
	for _, c := range credentials {
		fmt.Fprint(w, "\t", c.name)
	}
	for i, p := range paths {
		fmt.Fprint(w, "\n", p.name)
		for j, c := range credentials {
			fmt.Fprint(w, "\t", results[i][j])
			if r := results[i][j]; !p.allowed(r, c, certificates) {
				t.Errorf("%s with the credential %q: %s", p.name, c.name, r)
			}
		}
	}
	w.Flush()
	t.Logf("\n%s", table)
}

// kafkaPaths returns the APIs that the node lists.
func kafkaPaths(t *testing.T, y *harness.Yakt) (all []path) {
	t.Helper()
	conn, err := y.Dial(t.Context(), "paths")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Request(kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		t.Fatal(err)
	}

	// The answer to a request for a broker only sends the client there.
	own := slices.Clone(ownAPIs)
	for _, api := range controller.BrokerVersions() {
		own = append(own, kmsg.Key(api.Key))
	}

	for _, api := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		key := kmsg.Key(api.ApiKey)
		public := slices.Contains(publicAPIs, key)
		all = append(all, path{
			name: kmsg.NameForKey(api.ApiKey), public: public,
			own: slices.Contains(own, key), tokens: slices.Contains(tokenAPIs, key),
			try: func(ctx context.Context, y *harness.Yakt, c credential) result {
				req := kmsg.RequestForKey(api.ApiKey)
				fill(reflect.ValueOf(req).Elem())
				if producer, ok := req.(*kmsg.InitProducerIDRequest); ok {
					producer.TransactionalID = nil // only brokers have transactions
				}
				if produce, ok := req.(*kmsg.ProduceRequest); ok {
					produce.Acks = 1 // otherwise there is no response
				}
				req.SetVersion(api.MaxVersion)
				return tryKafka(ctx, y, c, req, !public)
			},
		})
	}
	return all
}

// fill adds one element to each list of a request, and a name to each field for one. So the request
// names a topic, a group or a user, and needs a right for it.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
			d.Default()
		}
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.String:
		v.SetString("t")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Int8:
		if v.Type() == reflect.TypeFor[kmsg.ConfigResourceType]() {
			v.SetInt(int64(kmsg.ConfigResourceTypeTopic))
		}
	}
}

func tryKafka(ctx context.Context, y *harness.Yakt, c credential, req kmsg.Request, login bool) result {
	conn, err := harness.Login{TLS: c.tls}.Connect(ctx, y.Addr, "paths")
	if err != nil {
		return nothing
	}
	defer conn.Close()
	if login && logIn(ctx, conn, c) != nil {
		return nothing
	}
	resp, err := conn.Request(req)
	switch {
	case err != nil:
		return nothing
	case isDenied(reflect.ValueOf(resp)):
		return denied
	}
	return answers
}

func logIn(ctx context.Context, conn *harness.Conn, c credential) error {
	switch {
	case c.user != "":
		return conn.LogIn(ctx, plain.Auth{User: c.user, Pass: c.password}.AsMechanism())
	case c.token != "":
		return conn.LogIn(ctx, oauth.Auth{Token: c.token}.AsMechanism())
	}
	return nil
}

// isDenied reports whether a response has an error code for a missing right.
func isDenied(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return !v.IsNil() && isDenied(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			if isDenied(v.Index(i)) {
				return true
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if strings.HasSuffix(v.Type().Field(i).Name, "ErrorCode") {
				switch kerr.ErrorForCode(int16(v.Field(i).Int())) {
				case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
					kerr.TransactionalIDAuthorizationFailed, kerr.DelegationTokenAuthorizationFailed,
					kerr.DelegationTokenRequestNotAllowed:
					return true
				}
			}
			if isDenied(v.Field(i)) {
				return true
			}
		}
	}
	return false
}

// httpPaths returns the routes of the router.
func httpPaths(t *testing.T) (all []path) {
	t.Helper()
	for _, name := range httpapi.New(httpapi.Config{Metrics: http.NotFoundHandler()}).Routes() {
		route, ok := routes[name]
		if !ok {
			t.Errorf("%s has no request in this test; add one", name)
			continue
		}
		method, _, _ := strings.Cut(name, " ")
		all = append(all, path{
			name: name, public: route.public, own: route.own,
			try: func(ctx context.Context, y *harness.Yakt, c credential) result {
				return tryHTTP(ctx, y, c, method, route.url, route.body)
			},
		})
		if !route.public && tier.Size(name == "GET /v1/users" || name == "PUT /v1/users/{name}", true) {
			all = append(all, path{
				name: name + " after SASL", own: route.own,
				try: func(ctx context.Context, y *harness.Yakt, c credential) result {
					return tryHTTPAfterSASL(ctx, y, c, method, route.url, route.body)
				},
			})
		}
	}
	return all
}

// checkHealthAddress sends a request for each route to the separate address, without a credential.
func checkHealthAddress(t *testing.T, addr string) {
	t.Helper()
	for name, route := range routes {
		method, _, _ := strings.Cut(name, " ")
		resp, err := (&harness.Yakt{Addr: addr}).Do(method, route.url, strings.NewReader(route.body))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if open := route.public || route.url == "/metrics"; (resp.StatusCode == http.StatusOK) != open {
			t.Errorf("%s on the address for health checks: %s", name, resp.Status)
		}
	}
}

func tryHTTP(ctx context.Context, y *harness.Yakt, c credential, method, url, body string) result {
	scheme := "http://"
	if c.tls != nil {
		scheme = "https://"
	}
	req, err := http.NewRequestWithContext(ctx, method, scheme+y.Addr+url, strings.NewReader(body))
	if err != nil {
		panic(err) // a constant is wrong
	}
	switch {
	case c.user != "":
		req.SetBasicAuth(c.user, c.password)
	case c.token != "":
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: c.tls}
	return resultOfHTTP(transport.RoundTrip(req))
}

// tryHTTPAfterSASL is tryHTTP as the commands do it for SCRAM: the connection logs in, and the request has no credentials.
func tryHTTPAfterSASL(ctx context.Context, y *harness.Yakt, c credential, method, url, body string) result {
	conn, err := connectAfterSASL(ctx, y, c)
	if err != nil {
		return nothing
	}
	defer conn.Close()

	req, err := http.NewRequestWithContext(ctx, method, "http://"+y.Addr+url, strings.NewReader(body))
	if err != nil {
		panic(err) // a constant is wrong
	}
	dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	transport := &http.Transport{DisableKeepAlives: true, DialContext: dial}
	return resultOfHTTP(transport.RoundTrip(req))
}

// connectAfterSASL opens a connection for raft or HTTP, and logs in if the credential is one for SASL.
func connectAfterSASL(ctx context.Context, y *harness.Yakt, c credential) (*harness.Conn, error) {
	conn, err := harness.Login{TLS: c.tls}.Connect(ctx, y.Addr, "paths")
	if err != nil || c.user+c.token == "" {
		return conn, err
	}
	if _, err = io.WriteString(conn, "YAKtsasl"); err == nil {
		err = logIn(ctx, conn, c)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func resultOfHTTP(resp *http.Response, err error) result {
	if err != nil {
		return nothing
	}
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)
	switch resp.StatusCode {
	case http.StatusUnauthorized:
		return nothing
	case http.StatusForbidden:
		return denied
	}
	return answers
}

func tryRaft(ctx context.Context, y *harness.Yakt, c credential) result {
	conn, err := connectAfterSASL(ctx, y, c)
	if err != nil {
		return nothing
	}
	defer conn.Close()
	refusal, err := y.AskForRaft(conn)
	switch {
	case err != nil:
		return nothing
	case refusal != "":
		return denied
	}
	return answers
}
