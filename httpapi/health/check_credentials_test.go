package health

import (
	"slices"
	"testing"
	"time"
)

func hasCheck(checks []Check, code string) bool {
	return slices.ContainsFunc(checks, func(check Check) bool { return check.Code == code })
}

func TestBrokersCertificateWarnsBeforeItExpiresAndFailsAfterwards(t *testing.T) {
	const day = 24 * time.Hour
	for _, test := range []struct {
		remaining time.Duration
		verdict   Severity
		code      string
	}{
		{30 * day, OK, ""},
		{3 * day, Warning, "CERTIFICATE_EXPIRING"},
		{-time.Second, Failure, "CERTIFICATE_EXPIRED"},
	} {
		w := newWorld(true)
		w.Members[0].Node.BrokerCertificates = map[int32]map[string]time.Time{102: {"EXTERNAL": now.Add(test.remaining)}}
		report := w.Status(w.img)
		if report.Verdict != test.verdict {
			t.Errorf("%v before the expiry: the verdict is %v, want %v", test.remaining, report.Verdict, test.verdict)
		}
		if test.code == "" {
			continue
		}
		check := report.Checks[0]
		if check.Code != test.code || check.Objects[0].Kind != kindBroker || check.Objects[0].Name != "102" {
			t.Errorf("%v before the expiry: got %+v, want %s for broker 102", test.remaining, check, test.code)
		}
	}
}

func TestControllerThatHasRejectedItsFilesGetsNoYesForARestart(t *testing.T) {
	w := newWorld(true)
	w.Members[1].Node.Reload = "listener CONTROLLER: the certificate is for servers only"

	if stop := w.CanStop(w.img, 2); stop.Answer != Unknown || !hasCheck(stop.Checks, "CERTIFICATE_NOT_LOADED") {
		t.Errorf("for the controller with the rejected files, got %+v", stop)
	}
	for _, other := range []int32{3, 101} {
		if stop := w.CanStop(w.img, other); stop.Answer != Yes {
			t.Errorf("for node %d, got %+v", other, stop)
		}
	}
}
