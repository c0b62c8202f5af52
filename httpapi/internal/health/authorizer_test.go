package health

import "testing"

func TestControllerNeedsAnAuthorizerOnlyIfABrokerHasOne(t *testing.T) {
	for _, test := range []struct {
		brokerHasOne, standbyLacksOne bool
		wantSteps                     string
	}{
		{true, true, "[{set-authorizer controller [3]}]"}, {true, false, ""}, {false, true, ""},
	} {
		w := newWorld(true)
		w.Members[2].Node.NoAuthorizer = test.standbyLacksOne
		if test.brokerHasOne {
			w.Members[0].Node.AuthorizingBrokers = map[int32]string{101: "it says so"}
		}
		if got := firstSteps(w.Status(w.img).Checks); got != test.wantSteps {
			t.Errorf("%+v: the steps are %s", test, got)
		}
	}
}
