package httpapi

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/httpapi/api"
	"yakt/httpapi/health"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// authorizerVector is a line of the file that controller/access tests its authorizer with.
type authorizerVector struct {
	Config   map[string]string
	ACLs     [][7]string
	Requests []struct {
		Principal, Host string
		Actions         [][4]string // operation, resource type, name, answer
	}
}

func TestCheckAgreesWithTheRecordedAnswers(t *testing.T) {
	tier.Gate(t)
	file, err := os.Open("../controller/access/testdata/authorizer.jsonl.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}

	fake := new(fakeController)
	s := serverOf(fake)
	checked := 0
	for lines := json.NewDecoder(unpacked); lines.More(); {
		var v authorizerVector
		if err := lines.Decode(&v); err != nil {
			t.Fatal(err)
		}
		s.config.Authorizer, _ = access.New(v.Config["super.users"], v.Config["allow.everyone.if.no.acl.found"])
		edit := emptyImage().Edit()
		for i, a := range v.ACLs {
			// The answers are those of Kafka 4.4.0, to which a denial of ::1 names no address. Package access tests what it does here.
			if a[4] == "::1" && a[6] == "DENY" {
				a[4] = "no address"
			}
			creation, _ := toCreation(api.ACLBinding{
				ResourceType: a[0], PatternType: a[1], ResourceName: a[2], Principal: a[3], Host: a[4], Operation: a[5], PermissionType: a[6],
			})
			acl := requestedACL(creation)
			acl.ID = records.UUID{1, byte(i >> 8), byte(i)}
			edit.Replay(acl, int64(i+1))
		}
		fake.image = edit.Image()
		checked += v.checkAt(t, s)
	}
	if checked == 0 {
		t.Fatal("the file has no answers")
	}
}

// checkAt compares the answers of the route with those of the vector, and counts them.
func (v authorizerVector) checkAt(t *testing.T, s *Server) (checked int) {
	asController := context.WithValue(t.Context(), senderKey{}, Sender{Controller: true})
	r := httptest.NewRequestWithContext(asController, "GET", "/v1/acls/check", nil)
	for _, client := range v.Requests {
		for _, a := range client.Actions {
			r.URL.RawQuery = url.Values{
				"principal": {client.Principal}, "host": {client.Host}, "operation": {a[0]}, "resourceType": {a[1]}, "resourceName": {a[2]},
			}.Encode()
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)

			var got api.AccessCheck
			if json.Unmarshal(w.Body.Bytes(), &got) != nil || w.Code != 200 || (got.Allowed && !got.Substituted) != (a[3] == "ALLOWED") {
				t.Fatalf("%s: want %s, got %s", r.URL, a[3], w.Body)
			}
			if got.ACL != nil && got.Allowed != (got.ACL.PermissionType == "ALLOW") {
				t.Fatalf("%s: the ACL contradicts the decision: %s", r.URL, w.Body)
			}
			checked++
		}
	}
	return checked
}

func TestCheckNeedsAnAuthorizerAndOneRealRequest(t *testing.T) {
	const path = "/v1/acls/check?resourceType=TOPIC&resourceName=t&"
	s := serverOf(new(fakeController))
	checkProblem(t, get(s, path+"principal=User:a&operation=READ"), 409)
	for _, query := range []string{
		"operation=READ", "principal=a&operation=READ", "principal=User:a&operation=ALL", "principal=User:a&operation=ANY",
		"principal=User:a&operation=READ&host=", "principal=User:a&operation=READ&host=app.example.com",
	} {
		checkProblem(t, get(s, path+query), 400)
	}
}

// serverWithACLs returns a server whose anonymous caller has some operations on the cluster.
func serverWithACLs(fake *fakeController, operations []access.Operation, others ...records.Record) *Server {
	edit := emptyImage().Edit()
	for _, op := range operations {
		creation, _ := toCreation(api.ACLBinding{
			ResourceType: "CLUSTER", ResourceName: access.Cluster.Name, PatternType: "LITERAL",
			Principal: access.Anonymous, Host: "*", Operation: op.String(), PermissionType: "ALLOW",
		})
		acl := requestedACL(creation)
		acl.ID = records.UUID{1, byte(op)}
		others = append(others, acl)
	}
	for _, r := range others {
		edit.Replay(r, edit.View().EndOffset())
	}
	fake.image = edit.Image()
	s := serverOf(fake)
	s.config.Authorizer = new(access.Authorizer)
	return s
}

func TestStandbySaysWhichBrokersEnforceNoACLs(t *testing.T) {
	for want, operations := range map[string][]access.Operation{
		"no authorizer on broker 101,":          {access.Describe, access.DescribeConfigs},
		"no authorizer on at least one broker,": {access.Describe},
	} {
		s := serverWithACLs(&fakeController{standby: true}, operations)
		s.config.Facts = func(context.Context) (facts health.Facts, _ error) {
			facts.LeaderID = 2
			facts.Members = make([]health.Member, 1)
			facts.Members[0].ID = 2
			facts.Members[0].Node = &health.Node{BrokersWithoutAuthorizer: []int32{101}}
			return facts, nil
		}
		for _, path := range []string{"/v1/acls/check?principal=User:a&operation=READ&", "/v1/acls?patternType=MATCH&"} {
			if body := get(s, path+"resourceType=TOPIC&resourceName=t").Body.String(); !strings.Contains(body, want) {
				t.Errorf("%s: want %q, got %s", path, want, body)
			}
		}
	}
}

func TestCheckRevealsTheOwnerOfATokenOnlyToThoseWhoSeeIt(t *testing.T) {
	for requester, want := range map[string]string{access.Anonymous: `"reason":"OWNER"`, "User:other": `"allowed":false`} {
		token := &records.DelegationToken{TokenID: "id", Owner: "User:a", Requester: requester}
		s := serverWithACLs(new(fakeController), []access.Operation{access.Describe}, token)
		body := get(s, "/v1/acls/check?principal=User:a&operation=DESCRIBE&resourceType=DELEGATION_TOKEN&resourceName=id").Body.String()
		if !strings.Contains(body, want) {
			t.Errorf("with the requester %s, want %s, got %s", requester, want, body)
		}
	}
}
