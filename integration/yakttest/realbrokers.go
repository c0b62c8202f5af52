package yakttest

// This file drives the real brokers. The agent formats, configures and starts them, as for `yakt dev`.

import (
	"cmp"
	"errors"
	"fmt"
)

// realBrokers are the Apache brokers of a cluster.
type realBrokers struct {
	*agent
	// addrs are those for clients. advertised is the same with Options.Advertise, and otherwise empty.
	addrs, advertised []string
	// external has the addresses of the further listeners for Options.Advertise.
	external []string
	// controllerArgs are the arguments that the controllers need for these brokers.
	controllerArgs []string
	// down has the ids of the brokers that are killed, stopped or frozen.
	down map[int32]bool
	// status is the last response with the progress and the paths of the logs. It outlives the process.
	status agentResponse
}

// openRealBrokers checks Java and Kafka, and reserves the brokers' ports. password is that of ownUser, or empty.
func openRealBrokers(binary, dir, password string, options Options) (*realBrokers, error) {
	program, err := startAgent(binary)
	if err != nil {
		return nil, err
	}
	r := &realBrokers{agent: program, down: map[int32]bool{}}

	described := fields{
		"kafka":      options.Kafka,
		"dir":        dir,
		"brokers":    cmp.Or(options.Brokers, defaultBrokers),
		"properties": options.BrokerProperties,
		"security":   options.securityFields(password),
	}
	if options.Advertise != nil {
		described["listen"] = "127.0.0.1:0"
	}
	opened, err := r.call(fields{"op": "open", "options": described})
	if err != nil {
		r.close()
		return nil, err
	}
	r.addrs, r.external, r.controllerArgs = opened.Addrs, opened.ExternalAddrs, opened.ControllerArgs
	return r, nil
}

// advertise lets Options.Advertise choose the addresses for clients.
func (r *realBrokers) advertise(choose func(broker int32, addr string) (string, error)) error {
	if len(r.external) == 0 {
		return errors.New("this yakt cannot advertise other addresses; take the program and this folder from the same release")
	}
	for i, addr := range r.external {
		id := int32(firstBrokerID + i)
		chosen, err := choose(id, addr)
		if err != nil {
			return fmt.Errorf("Options.Advertise has failed for broker %d: %w", id, err)
		}
		r.advertised = append(r.advertised, chosen)
	}
	r.addrs = r.advertised
	return nil
}

// start starts the brokers, and returns when producers, groups and transactions work.
func (r *realBrokers) start(controllerAddrs []string, clusterID string) error {
	quorum := fields{"addrs": controllerAddrs, "clusterId": clusterID}
	_, err := r.call(fields{"op": "start", "quorum": quorum, "advertised": r.advertised})
	return err
}

// apply runs an operation on one broker: kill, stop, freeze, wipe, restart or thaw.
func (r *realBrokers) apply(op string, id int32) error {
	_, err := r.call(fields{"op": op, "broker": id})
	if err == nil {
		r.down[id] = op != "restart" && op != "thaw"
	}
	return err
}

func (r *realBrokers) setProperties(id int32, properties map[string]string) error {
	_, err := r.call(fields{"op": "set-properties", "broker": id, "properties": properties})
	return err
}

func (r *realBrokers) awaitISRs() error {
	_, err := r.call(fields{"op": "await-isrs"})
	return err
}

// checkProcesses returns an error if a broker has exited by itself, or the process that runs them.
func (r *realBrokers) checkProcesses() error {
	_, err := r.call(fields{"op": "check-processes"})
	return err
}

// fetchStatus returns the field status, which it updates if the process still runs.
func (r *realBrokers) fetchStatus() agentResponse {
	if response, err := r.call(fields{"op": "logs"}); err == nil {
		r.status = response
	}
	return r.status
}

// close kills the brokers, and returns when they have ended.
func (r *realBrokers) close() {
	r.fetchStatus()
	r.call(fields{"op": "close"}) // After an error, the end of the input has the same effect.
	r.endProcess()
}
