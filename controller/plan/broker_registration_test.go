package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker repeats its registration if the response is late. It must not get leaders again while it hands them over.
func TestRepeatedRegistrationDoesNotCancelAControlledShutdown(t *testing.T) {
	s := withOrders(t, onThree(1, 1, 2))
	s.do(s.heartbeat(1, func(req *kmsg.BrokerHeartbeatRequest) { req.WantShutdown = true }))
	request(s, RegisterBroker, s.registration(1))
	if b, _ := s.image.Broker(1); !b.InControlledShutdown {
		t.Errorf("the broker is %+v", b)
	}
}

// The image still shows the broker as unfenced, but the next record registers its new process as fenced.
func TestBrokerThatRestartsUncleanlyDoesNotKeepItsLeadership(t *testing.T) {
	s := withOrders(t, onThree(1, 1))
	restart := s.registration(1)
	restart.IncarnationID = incarnation("second")
	s.sessions.forget(1)
	r := request(s, RegisterBroker, restart)
	if p := s.orders(0); p.HasLeader() || r.Session == nil || !r.Session.End {
		t.Errorf("the partition is %s, and the change of the session %+v", partitionText(p), r.Session)
	}
}
