package sim

import "time"

// pace sets how often things happen. Each value is the mean of a random duration, unless its
// comment says otherwise.
type pace struct {
	election       time.Duration // shortest election timeout; lease and heartbeats of raft depend on it
	tick           time.Duration // between ticks of a controller
	session        time.Duration // broker.session.timeout.ms, exactly
	heartbeat      time.Duration // between heartbeats of a broker
	fastHeartbeat  time.Duration // the same for a broker that is fenced or wants to stop
	fetch          time.Duration // between fetches of a broker
	brokerChange   time.Duration // between changes that a broker asks for
	adminRequest   time.Duration // between requests of an administrator
	requestTimeout time.Duration // clients derive their timeouts from it
	boot           time.Duration // brokers first start within this time
	faults         float64       // multiplies the time between two faults
}

// fastPace packs much into few events.
var fastPace = pace{
	election: 150 * time.Millisecond, tick: 155 * time.Millisecond, session: 3 * time.Second,
	heartbeat: 450 * time.Millisecond, fastHeartbeat: 85 * time.Millisecond, fetch: 105 * time.Millisecond,
	brokerChange: 165 * time.Millisecond, adminRequest: 50 * time.Millisecond, requestTimeout: time.Second,
	boot: 500 * time.Millisecond, faults: 1,
}

// normalPace is close to brokers and controllers with Kafka's default settings.
var normalPace = pace{
	election: time.Second, tick: 500 * time.Millisecond, session: 9 * time.Second,
	heartbeat: 2 * time.Second, fastHeartbeat: 400 * time.Millisecond, fetch: 700 * time.Millisecond,
	brokerChange: 2 * time.Second, adminRequest: 1500 * time.Millisecond, requestTimeout: 2 * time.Second,
	boot: 500 * time.Millisecond, faults: 12,
}

// recordsPace has Kafka's default settings, for the scenarios with records.
var recordsPace = pace{
	election: time.Second, tick: 200 * time.Millisecond, session: 9 * time.Second,
	heartbeat: 2 * time.Second, fastHeartbeat: 200 * time.Millisecond, fetch: 500 * time.Millisecond,
	requestTimeout: 2 * time.Second, boot: 5 * time.Second,
}

// around draws a duration with the given mean.
func (w *world) around(mean time.Duration) time.Duration { return w.between(mean/8, mean*15/8) }
