package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

const brokerUser = "User:brokers"

func hostOf(broker int32) string { return fmt.Sprint("10.0.0.", broker) }

// newSecureWorld has brokers on hosts of their own, which have logged in at controller 1 an hour ago.
func newSecureWorld() *world {
	w := newWorld(true)
	w.add(allThree, allThree)
	logins := map[int32]BrokerLogin{}
	for id := int32(101); id <= 105; id++ {
		logins[id] = BrokerLogin{Host: hostOf(id), Principal: brokerUser, Since: now.Add(-time.Hour)}
	}
	w.Members[0].Node.BrokerLogins = logins
	return w
}

// fails lets a controller report failed logins.
func (w *world) fails(controller int32, failure FailedLogin) {
	failure.Reason = "wrong user or password"
	failure.Time = now.Add(-time.Second)
	node := w.Members[controller-1].Node
	node.FailedLogins = append(node.FailedLogins, failure)
}

// changeLogin edits what controller 1 knows about the login of a broker.
func (w *world) changeLogin(broker int32, edit func(*BrokerLogin)) {
	logins := w.Members[0].Node.BrokerLogins
	login := logins[broker]
	edit(&login)
	logins[broker] = login
}

func passwordChanged(l *BrokerLogin) { l.Outdated = "the password has been set again" }

func TestFailedLoginsWarnOnlyIfABrokerIsAffected(t *testing.T) {
	ofBroker := FailedLogin{Host: hostOf(105), Principal: brokerUser, KafkaNode: true}
	ofClient := FailedLogin{Host: hostOf(105), Principal: "User:alice"}
	const lockedOut = "BROKER_LOGIN_FAILED BROKER_FENCED"

	for name, test := range map[string]struct {
		fault   func(*world)
		verdict Severity
		codes   string
		// steps are those of the last check.
		steps string
	}{
		"a client on the host of a broker that serves": {
			func(w *world) { w.fails(1, ofClient) },
			OK, "LOGINS_FAILING", "[{fix-login-at-host  []}]",
		},
		"a client with the brokers' user there": {
			func(w *world) { w.fails(1, FailedLogin{Host: hostOf(105), Principal: brokerUser}) },
			OK, "LOGINS_FAILING", "[{fix-login-at-host  []}]",
		},
		"a certificate from there": {
			func(w *world) { w.fails(1, FailedLogin{Host: hostOf(105), TLS: true}) },
			OK, "LOGINS_FAILING", "[{fix-login-at-host  []}]",
		},
		"a client on the host of a broker that has stopped": {
			func(w *world) { w.fence(true, 105); w.fails(1, ofClient) },
			Warning, "BROKER_FENCED LOGINS_FAILING", "[{fix-login-at-host  []}]",
		},
		"the password of a fenced broker": {
			func(w *world) { w.fence(true, 105); w.fails(1, ofBroker) },
			Warning, lockedOut, "[{fix-login broker [105]}]",
		},
		"its certificate, or any program that speaks no TLS": {
			func(w *world) { w.fence(true, 105); w.fails(1, FailedLogin{Host: hostOf(105), TLS: true}) },
			Warning, lockedOut, "[{start broker [105]}]",
		},
		"a client id that names it, on a shared host": {
			func(w *world) {
				w.changeLogin(104, func(l *BrokerLogin) { l.Host = hostOf(105) })
				w.fence(true, 105)
				w.fails(1, FailedLogin{Host: hostOf(105), KafkaNode: true, Broker: new(int32(105))})
				w.fails(1, ofBroker)
			},
			Warning, lockedOut, "[{fix-login broker [105]}]",
		},
		"another broker has stopped meanwhile": {
			func(w *world) { w.fence(true, 104, 105); w.fails(1, ofBroker) },
			Warning, lockedOut, "[{fix-login broker [105]} {start broker [104]}]",
		},
		"only a former leader knows the host": {
			func(w *world) {
				w.fence(true, 105)
				w.fails(1, ofBroker)
				w.Members[2].Node.BrokerLogins = w.Members[0].Node.BrokerLogins
				w.Members[0].Node.BrokerLogins = nil
			},
			Warning, lockedOut, "[{fix-login broker [105]}]",
		},
		"only the registration knows it": {
			func(w *world) {
				w.advertise(105, hostOf(105), 9092)
				w.fence(true, 105)
				w.fails(2, ofBroker)
				w.Members[0].Node.BrokerLogins = nil
			},
			Warning, lockedOut, "[{fix-login broker [105]}]",
		},
		"it still fetches on an old connection": {
			func(w *world) {
				w.fence(true, 105)
				w.fails(1, ofBroker)
				w.Members[0].Node.OnlyFetching = []Fetcher{{ID: 105, Host: hostOf(105), AdvertisedHost: "192.0.2.1"}}
			},
			Warning, lockedOut, "[{fix-login broker [105]}]",
		},
		"a broker that has never registered": {
			func(w *world) { w.fails(2, FailedLogin{Host: "10.0.0.200", KafkaNode: true}) },
			Warning, "BROKER_LOGIN_FAILED", "[{fix-login-at-host  []}]",
		},
		"the broker has logged in since": {
			func(w *world) {
				w.fails(2, ofBroker)
				w.changeLogin(105, func(l *BrokerLogin) { l.Since = now })
			},
			OK, "", "",
		},
		"a password that may be the same": {
			func(w *world) { w.changeLogin(105, passwordChanged) },
			OK, "BROKER_LOGIN_OUTDATED", "[{fix-login broker [105]}]",
		},
		"a further connection shows that it is not": {
			func(w *world) { w.changeLogin(105, passwordChanged); w.fails(1, ofBroker) },
			Warning, "BROKER_LOGIN_FAILED", "[{fix-login broker [105]}]",
		},
		"a deleted user": {
			func(w *world) {
				w.changeLogin(105, func(l *BrokerLogin) { l.Outdated = "deleted"; l.UserDeleted = true })
			},
			Warning, "BROKER_LOGIN_OUTDATED", "[{fix-login broker [105]}]",
		},
	} {
		w := newSecureWorld()
		test.fault(w)
		r := w.Status(w.img)

		steps := ""
		if len(r.Checks) > 0 {
			steps = fmt.Sprint(r.Checks[len(r.Checks)-1].Steps)
		}
		if r.Verdict != test.verdict || codes(r.Checks) != test.codes || steps != test.steps {
			t.Errorf("%s: %s %+v, want %s [%s] %s", name, r.Verdict, r.Checks, test.verdict, test.codes, test.steps)
		}
	}
}

func TestFailureWithAnotherLikelySourceIsOnlyASuspicion(t *testing.T) {
	for name, circumstance := range map[string]func(*world){
		"a shared host": func(w *world) { w.changeLogin(104, func(l *BrokerLogin) { l.Host = hostOf(105) }) },
		"a shutdown in order": func(w *world) {
			b, _ := w.img.Broker(105)
			w.replay(&records.BrokerRegistrationChange{BrokerID: 105, BrokerEpoch: b.Epoch, InControlledShutdown: 1})
		},
	} {
		w := newSecureWorld()
		w.fence(true, 105)
		circumstance(w)
		w.fails(1, FailedLogin{Host: hostOf(105), Principal: brokerUser, KafkaNode: true})

		checks := w.Status(w.img).Checks
		if codes(checks) != "BROKER_LOGIN_FAILED BROKER_FENCED" {
			t.Fatalf("%s: %+v", name, checks)
		}
		if !advises(checks, FixLoginAtHost) || advises(checks, FixLogin) || !strings.Contains(checks[0].Summary, "host of broker 105") ||
			fmt.Sprint(checks[1].Steps) != "[{start broker [105]}]" || !strings.Contains(checks[1].Remedy, checks[0].Code) {
			t.Errorf("%s: %+v", name, checks)
		}
		if got := w.CanStop(w.img, 105); got.Answer != Unknown {
			t.Errorf("%s: the answer of can-stop is %+v", name, got)
		}
	}
}

func TestNoStopIsSafeAfterWhichABrokerMayNotLogIn(t *testing.T) {
	doubts := map[string]func(*world){
		"a changed password": func(w *world) { w.changeLogin(105, passwordChanged) },
		"a standby refuses it": func(w *world) {
			w.fails(2, FailedLogin{Host: hostOf(105), Principal: brokerUser, KafkaNode: true})
		},
	}
	for name, doubt := range doubts {
		w := newSecureWorld()
		doubt(w)
		singles := w.Stops(w.img)
		for id, want := range map[int32]Answer{105: Unknown, 1: Unknown, 104: Yes, 2: Yes} {
			if got := w.CanStop(w.img, id); got.Answer != want || singles[id].Answer != want {
				t.Errorf("%s, node %d: %+v and %+v, want %s", name, id, got, singles[id], want)
			}
		}
	}

	w := newSecureWorld()
	w.fails(1, FailedLogin{Host: hostOf(105), Principal: brokerUser})
	if got := w.CanStop(w.img, 1, 105); got.Answer != Yes {
		t.Errorf("a client's wrong password prevents a stop: %+v", got)
	}
}

func TestRefusedTopicFailsUntilItsCauseIsGone(t *testing.T) {
	refused := func(topic string) *world {
		w := newWorld(true)
		w.replay(registration(101, listener("", "localhost", 0)))
		w.Members[2].Node.RefusedTopics = []RefusedTopic{{
			Topic: topic, Broker: 101, Reason: "INVALID_REPLICATION_FACTOR: too few", Time: now, Offset: w.img.EndOffset(),
		}}
		return w
	}

	for topic, about := range internalTopics {
		w := refused(topic)
		r := w.Status(w.img)
		if r.Verdict != Failure || !strings.Contains(r.Summary, about.users) ||
			!strings.Contains(r.Checks[0].Remedy, about.factorKey) || r.Checks[0].Objects[0].Name != topic {
			t.Errorf("%s: %+v", topic, r)
		}
	}

	w := refused("__consumer_offsets")
	w.createTopic("__consumer_offsets")
	w.configure(image.ConfigTopic, "__consumer_offsets", "cleanup.policy=compact")
	if r := w.Status(w.img); r.Verdict != OK {
		t.Errorf("after the creation of the topic: %+v", r.Checks)
	}

	w = refused("__consumer_offsets")
	added := registration(106, listener("", "localhost", 0))
	added.BrokerEpoch = w.img.EndOffset()
	w.replay(added)
	w.seen(report.Serving, 106)
	if r := w.Status(w.img); r.Verdict != OK {
		t.Errorf("after the start of another broker: %+v", r.Checks)
	}
}
