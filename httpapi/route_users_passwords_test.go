package httpapi

import (
	"encoding/hex"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/internal/rest"
)

// putPassword sends a body to a server that has no controller for users, and returns the response.
func putPassword(s *Server, sender Sender, authorization, body string) *httptest.ResponseRecorder {
	r := from(sender, "PUT", "/v1/users/bob", authorization)
	r.Body = io.NopCloser(strings.NewReader(body))
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

func TestNoProblemQuotesAPassword(t *testing.T) {
	for _, body := range []string{
		`{"password":77}`, `{"password":["ZZ"]}`, `{"password":ZZ}`, `{"password":"a"ZZ"}`, `{"password":"a","ZZ":"b"}`,
		`{"password":"\ZZ"}`, `password=ZZ`, `"ZZ"`, `{"password":"a","mechanism":"ZZ"}`, `{"password":"a","iterations":"ZZ"}`,
		`{"salted":"ZZ"}`, `{"salted":[{"ZZ":1}]}`, `{"salted":[]}`, `{"password":"ZZ","salted":[]}`, `{}`, `{"password":""}`,
		`{"password":"ZZ\ud800"}`, `{"password":"ZZ","iterations":2147483647}`, `{"password":"ZZ","iterations":4095}`,
		`{"salted":[{"mechanism":"SCRAM-SHA-256","iterations":4096,"salt":"AA==","saltedPassword":"ZZZZ"}]}`,
	} {
		w := putPassword(testServer(nil), Sender{Principal: access.Anonymous}, "", body)
		if w.Code != 400 || strings.ContainsAny(w.Body.String(), "Z7") {
			t.Errorf("%s: %d %s", body, w.Code, w.Body)
		}
	}
}

func TestPasswordNeedsAConnectionThatOthersCannotRead(t *testing.T) {
	byToken := someLogins()
	byToken.Cleartext = true
	for _, sender := range []Sender{{Principal: access.Anonymous, Cleartext: true}, {Logins: byToken}} {
		w := putPassword(testServer(nil), sender, "Bearer good", `{"password":"p"}`)
		if w.Code != 403 || !strings.Contains(w.Body.String(), "yakt.allow.cleartext.passwords") {
			t.Errorf("%+v: %d %s", sender, w.Code, w.Body)
		}
	}
}

func TestOnlySaltedPasswordsLeaveTheFirstNode(t *testing.T) {
	s := testServer(nil)
	body, p := s.saltPassword(from(Sender{Principal: access.Anonymous}, "PUT", "/", ""), []byte(`{"password":"s3cret!"}`))
	if p != nil || strings.Contains(string(body), "s3cret!") {
		t.Fatalf("%s, %v", body, p)
	}
	if _, p := s.saltPassword(from(Sender{Principal: access.Anonymous, Cleartext: true}, "PUT", "/", ""), body); p != nil {
		t.Errorf("the active controller refuses %s: %v", body, p)
	}
}

func TestCallerWithoutPermissionCausesNoHashing(t *testing.T) {
	s := testServer(func(c *Config) { c.Authorizer = new(access.Authorizer) })
	body, p := s.saltPassword(from(Sender{Principal: "User:eve"}, "PUT", "/", ""), []byte(`{"password":"p"}`))
	if p == nil || p.Status != 403 {
		t.Errorf("%s, %v", body, p)
	}
}

// SASLprep would change the ligature and the space. The expected bytes are PBKDF2 of the unchanged UTF-8.
func TestPasswordIsNotNormalized(t *testing.T) {
	salted, err := plan.SaltPassword(image.ScramSHA256, "pä\ufb01\u00a0😀", []byte("salt"), 4096)
	if got := hex.EncodeToString(salted); err != nil || got != "ac3353b657491304e8c787762025021b996113dbb782b9278af0973651dabb54" {
		t.Error(got, err)
	}
}

func TestOlderLeaderIsNamedIfItLacksAParameter(t *testing.T) {
	refusal := checkQuery(httptest.NewRequest("POST", "/v1/topics?validateOnly=true", nil), nil)
	p, mayRetry := refusalToServe(2, refusal.Status, rest.MustEncode(refusal))
	if p == nil || mayRetry || !strings.HasPrefix(p.Detail, `Unknown parameter "validateOnly"; node 2,`) {
		t.Error(p, mayRetry)
	}
}
