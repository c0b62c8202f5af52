package health

import (
	"reflect"
	"strings"
	"testing"

	"yakt/controller/report"
)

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

func TestBrokerWithoutAnAuthorizerIsANoteThatNamesItOnlyWithDescribeConfigs(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.BrokersWithoutAuthorizer = []int32{101, 102}
	status := w.Status(w.img)
	if len(status.Checks) != 1 || status.Checks[0].Severity != Note || !strings.Contains(status.Checks[0].Summary, "101 and 102") {
		t.Fatalf("want one note that names both brokers, got %+v", status.Checks)
	}

	restricted := seesAll
	restricted.ClusterConfigs = false
	ofTwo := Status(w.img, w.Facts, restricted).Checks
	w.Members[0].Node.BrokersWithoutAuthorizer = []int32{103}
	if ofOne := Status(w.img, w.Facts, restricted).Checks; len(ofOne) != 1 || !reflect.DeepEqual(ofOne, ofTwo) {
		t.Errorf("want the same note whichever brokers it is about, got %+v and %+v", ofOne, ofTwo)
	}

	w.Members[0].Node.BrokersWithoutAuthorizer = []int32{report.UnnamedBroker}
	if ofUnnamed := w.Status(w.img).Checks; !reflect.DeepEqual(ofUnnamed, ofTwo) {
		t.Errorf("a report without the ids gives %+v, want %+v", ofUnnamed, ofTwo)
	}

	w.Members[0].Node.NoAuthorizer = true
	if checks := w.Status(w.img).Checks; len(checks) > 0 {
		t.Errorf("a cluster without any authorizer has the checks %+v", checks)
	}
}
