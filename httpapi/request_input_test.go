package httpapi

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/httpapi/internal/rest"
)

// invalid has a body that a route refuses. message is a part of "ERROR_NAME: detail", or the allowed method for a 405.
type invalid struct {
	body    string
	status  int
	message string
}

func TestInvalidBodiesAreExplained(t *testing.T) {
	for route, bodies := range map[string][]invalid{
		"POST /register_broker": {
			{``, 400, "The body is missing; send a JSON object with brokerId"},
			{` `, 400, "The body is missing"},
			{`{}`, 400, "brokerId is missing"},
			{`{"brokerId":101,"brokerPort":9092}`, 400, "brokerHost is missing"},
			{`{"brokerId":101,"brokerHost":"h"}`, 400, "brokerPort is missing"},
			{`{"brokerId":null,"brokerHost":"h","brokerPort":1}`, 400, "brokerId must be an integer"},
			{`{"brokerId":"101","brokerHost":"h","brokerPort":1}`, 400, `must be an integer of 32 bits, not "101"`},
			{`{"brokerId":1.5,"brokerHost":"h","brokerPort":1}`, 400, "not 1.5"},
			{`{"brokerId":2147483648,"brokerHost":"h","brokerPort":1}`, 400, "32 bits"},
			{`{"brokerId":1,"brokerHost":7,"brokerPort":1}`, 400, "brokerHost must be a string"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":65536}`, 400, "0 to 65535"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":-1}`, 400, "0 to 65535"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1,"securityProtocol":"TLS"}`, 400, "SASL_SSL"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1,"securityProtocol":"0"}`, 400, "SASL_SSL"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1,"securityProtocol":4}`, 400, "SASL_SSL"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1,"securityProtocol":-1}`, 400, "SASL_SSL"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1,"securityProtocol":1.0}`, 400, "SASL_SSL"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1,"securityProtocol":""}`, 400, "SASL_SSL"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1,"rackId":["a"]}`, 400, `must be a string, not ["a"]`},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1,"zone":"a"}`, 400, `"zone"`},
			{`{"BrokerID":1,"brokerHost":"h","brokerPort":1}`, 400, `"BrokerID"`},
			{`{"brokerId":1,"brokerId":2,"brokerHost":"h","brokerPort":1}`, 400, "brokerId occurs twice"},
			{`[{"brokerId":1,"brokerHost":"h","brokerPort":1}]`, 400, "must be a JSON object"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1`, 400, "is not valid JSON"},
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1} {}`, 400, "is not valid JSON"},
			{`{"brokerId":1,"brokerHost":"` + "\xff" + `","brokerPort":1}`, 400, "UTF-8"},
		},
		"POST /register_broker?force=1": {
			{`{"brokerId":1,"brokerHost":"h","brokerPort":1}`, 400, `"force"`},
		},
		"PUT /delete_broker/1": {
			{`{"really":true}`, 400, `Unknown field "really"; this route accepts no fields`},
		},
		"PUT /broker_registration_change": {
			{`{"fenced":true}`, 400, "brokerId is missing"},
			{`{"brokerId":1,"fenced":1}`, 400, "fenced must be true or false"},
			{`{"brokerId":1,"fenced":"true"}`, 400, "fenced must be true or false"},
			{`{"brokerId":1,"logDirs":"x"}`, 400, "logDirs must be a list in which each entry is an id"},
			{`{"brokerId":1,"logDirs":["x"]}`, 400, "Entry 1 of logDirs must be an id"},
			{`{"brokerId":1,"logDirs":[null]}`, 400, "Entry 1 of logDirs must be an id"},
			{`{"brokerId":1,"unfenced":true}`, 400, `"unfenced"`},
		},
		"POST /create_topic": {
			{`{"numPartitions":1}`, 400, "name is missing"},
			{`{"name":"t","numPartitions":"3"}`, 400, "numPartitions must be an integer"},
			{`{"name":"t","replicationFactor":32768}`, 400, "16 bits"},
			{`{"name":"t","configs":[]}`, 400, "configs must be an object"},
			{`{"name":"t","configs":{"retention.ms":1000}}`, 400, `"retention.ms" in configs must be a string`},
			{`{"name":"t","configs":{"a":null}}`, 400, `"a" in configs must be a string`},
			{`{"name":"t","configs":{"a":"1","a":"2"}}`, 400, "each name once"},
			{`{"name":"t","partitions":1}`, 400, "name, numPartitions, replicationFactor, configs"},
		},
		"POST /create_partition": {
			{`{"topicName":7}`, 400, "topicName must be a string"},
			{`{"topicId":"short"}`, 400, "22 characters"},
			{`{"topicName":"t","topicId":"AAAAAAAAAAAAAAAAAAAAAA"}`, 400, "topicId is zero"},
			{`{"topicName":"t","partitionId":"1"}`, 400, "partitionId must be an integer"},
			{`{"topicName":"t","replicas":101}`, 400, "replicas must be a list"},
			{`{"topicName":"t","replicas":[101,null]}`, 400, "Entry 2 of replicas must be an integer"},
			{`{"topicName":"t","brokers":[101]}`, 400, `"brokers"`},
		},
		"POST /register_producer/1": {{`{"length":5000}`, 400, "accepts no fields"}},
		"GET /get_metadata":         {{`{"at":1}`, 400, "accepts no fields"}},
	} {
		for _, test := range bodies {
			checkInvalid(t, route, test)
		}
	}
}

func TestInvalidPathsAreExplained(t *testing.T) {
	for route, test := range map[string]invalid{
		"PUT /delete_broker/x":                  {"", 400, `"x"`},
		"PUT /delete_broker/-1":                 {"", 400, `"-1"`},
		"PUT /delete_broker/2147483648":         {"", 400, `"2147483648"`},
		"PUT /delete_broker/":                   {"", 404, "/openapi.json"},
		"POST /register_producer/one":           {"", 400, `"one"`},
		"GET /get_broker/x":                     {"", 400, `"x"`},
		"GET /get_broker/5":                     {"", 404, "BROKER_ID_NOT_REGISTERED: Broker 5"},
		"GET /get_broker/1/2":                   {"", 404, "/openapi.json"},
		"GET /get_topic/none":                   {"", 404, `UNKNOWN_TOPIC_OR_PARTITION: Topic "none"`},
		"GET /get_topic/%22":                    {"", 404, "UNKNOWN_TOPIC_OR_PARTITION"},
		"GET /get_partitions?topic=none":        {"", 404, `UNKNOWN_TOPIC_OR_PARTITION: Topic "none"`},
		"GET /get_partitions?topic=":            {"", 404, `UNKNOWN_TOPIC_OR_PARTITION: Topic ""`},
		"GET /get_partitions?topic=a&topic=b":   {"", 400, "topic occurs twice"},
		"GET /get_partitions?topics=a":          {"", 400, `Unknown parameter "topics"; this route accepts topic.`},
		"GET /get_metadata?verbose":             {"", 400, `Unknown parameter "verbose"; this route accepts no param`},
		"GET /get_metadata?a=%zz":               {"", 400, "query string is invalid"},
		"GET /broker_mgmt/yesterday":            {"", 400, `"yesterday"`},
		"GET /broker_mgmt/-5":                   {"", 400, `"-5"`},
		"GET /broker_mgmt/99999999999999999999": {"", 400, `"99999999999999999999"`},
		"GET /broker_mgmt/1969-12-31T23:59:59Z": {"", 400, `"1969-12-31T23:59:59Z"`},
		"GET /broker_mgmt/":                     {"", 404, "/openapi.json"},
		"GET /client_mgmt/2026-13-01T00:00:00Z": {"", 400, `"2026-13-01T00:00:00Z"`},
		"GET /client_mgmt/0?limit=0":            {"", 400, "from 1 to 10000"},
		"GET /client_mgmt/0?limit=10001":        {"", 400, "from 1 to 10000"},
		"GET /client_mgmt/0?limit=all":          {"", 400, "from 1 to 10000"},
		"GET /register_broker":                  {"", 405, "POST"},
		"POST /delete_broker/1":                 {"", 405, "PUT"},
		"POST /broker_registration_change":      {`{"brokerId":1}`, 405, "PUT"},
		"PUT /create_topic":                     {`{"name":"t"}`, 405, "POST"},
		"DELETE /create_partition":              {"", 405, "POST"},
		"GET /register_producer/1":              {"", 405, "POST"},
		"POST /get_metadata":                    {"", 405, "GET"},
		"POST /get_all_brokers":                 {"", 405, "GET"},
		"POST /get_producer_ids":                {"", 405, "GET"},
		"PUT /client_mgmt/0":                    {"", 405, "GET"},
	} {
		checkInvalid(t, route, test)
	}
}

func TestErrorInABatchNamesTheEntryAndTheField(t *testing.T) {
	const acl = `{"resourceType":"TOPIC","resourceName":"t","principal":"User:a","operation":"READ","permissionType":"ALLOW"}`
	secondACL := func(old, replacement string) string {
		return `{"acls":[` + acl + "," + strings.Replace(acl, old, replacement, 1) + "]}"
	}
	for route, messages := range map[string]map[string]string{
		"POST /v1/acls/batch": {
			secondACL("permissionType", "permission"): `Entry 2 of acls is invalid. Unknown field "permission"`,
			secondACL(`"operation":"READ",`, ""):      "Entry 2 of acls is invalid. The field operation is missing",
			secondACL(`"t"`, "7"):                     "Entry 2 of acls is invalid. The field resourceName must be a string",
			secondACL("READ", "REED"):                 `Entry 2 of acls is invalid. The operation cannot be "REED"`,
			secondACL(acl, "null"):                    "Entry 2 of acls must be an object with resourceType",
		},
		"DELETE /v1/acls": {
			`{"filters":["principal=User:a","principal=User:a&operation=REED"]}`: "Entry 2 of filters is invalid. The operation cannot be",
			`{"filters":["principal=User:a","operation=READ"]}`:                  "Entry 2 of filters is invalid. A deletion of ACLs needs",
			`{"filters":["principal=User:a",null]}`:                              "Entry 2 of filters must be a string",
		},
		"POST /v1/reassignments": {
			`{"partitions":[{"topic":"t","partition":0,"replicas":[1,"2"]}]}`: "Entry 1 of partitions is invalid. Entry 2 of replicas must be",
		},
		"POST /v1/goals": {
			`{"add":[{"kind":"rebalance"},{"kind":"drain","brokers":1}]}`:   `Entry 2 of add is invalid. Unknown field "brokers"`,
			`{"undo":[{"kind":"rebalance"},{"kind":"drain","broker":"1"}]}`: "Entry 2 of undo is invalid. The field broker must be an integer",
			`{"add":[{"kind":"drain","broker":1,"broker":2}]}`:              "Entry 1 of add is invalid. The field broker occurs twice",
		},
		"POST /v1/policies": {`{"protect":["a",1]}`: "Entry 2 of protect must be a string"},
		"PATCH /v1/quotas?user=a": {
			`{"quotas":{"producer_byte_rate":1,"consumer_byte_rate":"1"}}`: `"consumer_byte_rate" in quotas must be a number`,
		},
		"PATCH /v1/features": {
			`{"features":{"group.version":1,"share.version":"1"}}`: `"share.version" in features must be an integer`,
			`{"features":{"metadata.version":"9.9"}}`:              `"metadata.version" in features must be a level, or a known release`,
		},
		"POST /register_broker": {
			`{"brokerId":1,"endPoints":[{"host":"h","port":1},{"host":"h"}]}`: "Entry 2 of endPoints is invalid. The field port is missing",
			`{"brokerId":1,"endPoints":[]}`:                                   "endPoints is empty",
		},
	} {
		for body, message := range messages {
			checkInvalid(t, route, invalid{body, http.StatusBadRequest, message})
		}
	}
}

// checkInvalid sends a request that must not reach the controller. route is a method and a path.
func checkInvalid(t *testing.T, route string, test invalid) {
	t.Run(fmt.Sprintf("%s %.40q", route, test.body), func(t *testing.T) {
		method, path, _ := strings.Cut(route, " ")
		fake := new(fakeController)
		w := send(serverOf(fake), method, path, test.body)
		detail := checkProblem(t, w, test.status)
		if got := errorNameOf(t, w) + ": " + detail; !strings.Contains(got, test.message) {
			t.Errorf("the problem %q does not contain %q", got, test.message)
		}
		if allowed := w.Header().Get("Allow"); test.status == 405 && allowed != test.message {
			t.Errorf("Allow is %q, want %q", allowed, test.message)
		}
		if fake.asked != nil {
			t.Errorf("the controller got %+v", fake.asked)
		}
	})
}

// routes has one path for each route of topics, brokers and metadata.
var routes = []struct{ method, path string }{
	{"GET", "/get_metadata"},
	{"GET", "/get_all_brokers"},
	{"GET", "/get_broker/1"},
	{"GET", "/get_topic/t"},
	{"GET", "/get_partitions"},
	{"GET", "/get_producer_ids"},
	{"GET", "/broker_mgmt/0"},
	{"GET", "/client_mgmt/0"},
	{"POST", "/register_broker"},
	{"PUT", "/delete_broker/1"},
	{"PUT", "/broker_registration_change"},
	{"POST", "/create_topic"},
	{"POST", "/create_partition"},
	{"POST", "/register_producer/1"},
	{"GET", "/v1/topics"},
	{"POST", "/v1/topics"},
	{"GET", "/v1/topics/t"},
	{"PATCH", "/v1/topics/t"},
	{"DELETE", "/v1/topics/t"},
	{"GET", "/v1/brokers"},
	{"GET", "/v1/brokers/1"},
}

// longTopic is a body of more than 1 MiB.
var longTopic = `{"name":"` + strings.Repeat("x", 2<<20) + `"}`

func TestLongBodiesAreRefused(t *testing.T) {
	for _, route := range routes {
		for name, body := range map[string]string{
			"long string": longTopic,
			"spaces":      strings.Repeat(" ", 2<<20),
			"nested":      strings.Repeat(`{"configs":`, 2<<20/11),
		} {
			fake := new(fakeController)
			w := send(serverOf(fake), route.method, route.path, body)
			checkProblem(t, w, 413)
			if fake.asked != nil {
				t.Errorf("%s, %s: the controller got %+v", route.path, name, fake.asked)
			}
		}
		// This body is short enough, but a recursive parser would overflow its stack.
		w := send(testServer(nil), route.method, route.path, strings.Repeat("[", 1<<20))
		if w.Code != 400 {
			t.Errorf("%s answered nested brackets with %d", route.path, w.Code)
		}
	}
}

// dialTo opens a connection and sends the beginning of a request.
func dialTo(t *testing.T, addr, text string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestSlowBodyTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := serveInBubble(t, testServer(nil))
		for _, route := range routes {
			conn := p.dial()
			defer conn.Close()
			fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: x\r\nContent-Length: 30\r\n\r\n{\"brok", route.method, route.path)
			r := bufio.NewReader(conn)
			response, err := http.ReadResponse(r, nil)
			if err != nil {
				t.Fatalf("%s: %v", route.path, err)
			}
			var got rest.Problem
			err = json.NewDecoder(response.Body).Decode(&got)
			if err != nil || got.Status != 408 || response.StatusCode != 408 {
				t.Errorf("%s: %d %+v %v", route.path, response.StatusCode, got, err)
			}
			if _, err := r.ReadByte(); err != io.EOF {
				t.Errorf("%s: the connection is still open: %v", route.path, err)
			}
		}
	})
}

func TestEndlessBodyIsRefused(t *testing.T) {
	addr := serving(t, testServer(nil))
	conn := dialTo(t, addr, "POST /create_topic HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n")
	go func() { // ends when the server closes the connection
		chunk := "10000\r\n" + strings.Repeat(" ", 1<<16) + "\r\n"
		for {
			if _, err := io.WriteString(conn, chunk); err != nil {
				return
			}
		}
	}()
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if response.StatusCode != 413 || !response.Close {
		t.Errorf("status %d, closes the connection: %v", response.StatusCode, response.Close)
	}
}

// The timeouts for the request must not end a connection that waits for a commit.
func TestSlowCommitKeepsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serverOf(&fakeController{block: true})
		p := serveInBubble(t, s)
		for _, route := range changing {
			conn := p.dial()
			defer conn.Close()
			fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s",
				route.method, route.path, len(route.body), route.body)
			began := time.Now() // virtual
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			if waited := time.Since(began); response.StatusCode != 504 || waited != s.config.CommitTimeout {
				t.Errorf("%s: status %d after %v", route.path, response.StatusCode, waited)
			}
		}
	})
}

func TestByteOrderMarkIsSkipped(t *testing.T) {
	for _, route := range routes {
		for _, body := range []string{"", "{}", `{"brokerId":101,"brokerHost":"h","brokerPort":1}`} {
			want := send(serverOf(new(fakeController)), route.method, route.path, body)
			got := send(serverOf(new(fakeController)), route.method, route.path, "\ufeff"+body)
			if got.Code != want.Code || got.Code == 400 && got.Body.String() != want.Body.String() {
				t.Errorf("%v with %s: %d %s, want %d", route, body, got.Code, got.Body, want.Code)
			}
		}
	}
}
