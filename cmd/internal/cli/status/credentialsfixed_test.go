package status

import (
	"encoding/json"
	"testing"

	"yakt/httpapi/health"
)

func TestFixedCredentialsOnlyExcuseTheLoginsOfStoppingBrokers(t *testing.T) {
	const (
		ownLogin   = `{"code":"STOP_NEEDS_LOGIN","severity":"warning","total":1,"objects":[{"kind":"broker","name":"101"}]}`
		otherLogin = `{"code":"STOP_NEEDS_LOGIN","severity":"warning","total":1,"objects":[{"kind":"broker","name":"102"}]}`
		unlisted   = `{"code":"STOP_NEEDS_LOGIN","severity":"warning","total":2,"objects":[{"kind":"broker","name":"101"}]}`
		uncertain  = `{"code":"ISR_UNCERTAIN","severity":"warning","total":1,"objects":[{"kind":"broker","name":"101"}]}`
		offline    = `{"code":"STOP_TAKES_OFFLINE","severity":"failure"}`
		note       = `{"code":"SHADOW_UNCHECKED","severity":"note"}`
	)
	for _, test := range []struct{ answer, checks, want string }{
		{"unknown", ownLogin, "yes"},
		{"unknown", ownLogin + "," + note, "yes"},
		{"unknown", otherLogin, "unknown"},
		{"unknown", unlisted, "unknown"},
		{"unknown", ownLogin + "," + uncertain, "unknown"},
		{"no", offline + "," + ownLogin, "no"},
	} {
		p := prediction{Stop: new(health.Stop)}
		response := `{"brokers":[101],"controllers":[1],"answer":"` + test.answer + `","checks":[` + test.checks + `]}`
		if err := json.Unmarshal([]byte(response), p.Stop); err != nil {
			t.Fatal(err)
		}
		p.trustCredentials()
		if string(p.Answer) != test.want || (p.Ignored != nil) != (test.want == "yes") {
			t.Errorf("%s gives %s and ignores %v, want %s", test.checks, p.Answer, p.Ignored, test.want)
		}
	}
}
