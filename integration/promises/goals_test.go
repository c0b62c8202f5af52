package promises

import (
	"encoding/json"
	"fmt"
	"regexp"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// movingGoals waits until two moves run, and returns the goals, the moves and the rate.
func movingGoals(t *testing.T, y *harness.Yakt) names {
	t.Helper()
	var stored struct {
		State   string
		Rate    int64
		Goals   []json.RawMessage
		Running []struct {
			Topic               string
			Partition, From, To int32
		}
	}
	harness.Eventually(t, waitTimeout, "two running moves", func() error {
		_, body := call(t, y, "GET", "/v1/goals", "")
		if json.Unmarshal([]byte(body), &stored) != nil || stored.State != "moving" || len(stored.Running) != 2 {
			return fmt.Errorf("the goals are %s", body)
		}
		return nil
	})
	text, err := json.Marshal(stored)
	must(t, err)
	return values(t, string(text), regexp.MustCompile(`^$`))
}

// TestGoalsOfTheReleaseOpenWhole drains a broker without a process, so the moves never end. Today's
// program must know them as its own: only then does an undo take them back, with their throttles.
func TestGoalsOfTheReleaseOpenWhole(t *testing.T) {
	tier.Soak(t, "releases")
	goals.checkLive(t)
}

var goals = format{name: "goals", since: withBalancer, write: writeGoals, check: checkGoals}

func writeGoals(t *testing.T, s sample) {
	old := s.release
	y := old.serve(t, s.node())
	const broker = `{"brokerId":%d,"brokerHost":"broker.invalid","brokerPort":%[1]d}`
	call(t, y, "POST", "/register_broker", fmt.Sprintf(broker, 501))
	call(t, y, "POST", "/v1/topics", `{"name":"orders","numPartitions":3,"replicationFactor":1}`)
	call(t, y, "POST", "/register_broker", fmt.Sprintf(broker, 502))
	harness.Eventually(t, waitTimeout, "the controller has registered", func() error {
		_, _, err := old.try(t, "drain", "501", "--rate", "3MiB", "--yes", "--server", y.Addr)
		return err
	})
	s.saveNames(t, "goals", movingGoals(t, y))
	fields := names{}
	fields.addResultsOfBalancer(t, old, y)
	s.saveNames(t, "fields", fields)
	s.kill(t, y)
}

func checkGoals(t *testing.T, s sample) {
	current := todaysProgram(t)
	y := current.serve(t, s.node())
	s.loadNames(t, "goals").keptIn(t, movingGoals(t, y), "today's program has lost")
	todays := names{}
	todays.addResultsOfBalancer(t, current, y)
	s.loadNames(t, "fields").keptIn(t, todays, "today's program lacks")
	current.run(t, "drain", "501", "--undo", "--server", y.Addr)
	left := regexp.MustCompile(`throttled|yakt\.balance\.|"addingReplicas":\s*\[\s*\d`)
	harness.Eventually(t, waitTimeout, "the moves and their throttles are gone", func() error {
		if _, body := call(t, y, "GET", "/get_metadata", ""); left.MatchString(body) {
			return fmt.Errorf("%s is in %s", left.FindString(body), body)
		}
		return nil
	})
}

// addResultsOfBalancer adds the fields of the commands that change nothing without --yes.
func (n names) addResultsOfBalancer(t *testing.T, p program, y *harness.Yakt) {
	for _, command := range []string{"goals", "drain 501", "demote 501", "rebalance", "replicas orders 1", "elect"} {
		n.addResult(t, p, command+" --server ADDR", "ADDR", y.Addr)
	}
}
