//go:build linux

package hunt

import "slices"

// kind is a kind of fault, or of an operator's work. It has either begin or procedure.
type kind struct {
	name   string
	traits trait
	// begin causes a fault, and returns the function that ends it. That function need not start a
	// process which the fault has ended.
	begin func(c *cluster, m *machine) (end func())
	// procedure carries out an operation.
	procedure procedure
	// release is the commit of an earlier release that the kind runs, or empty.
	release string
}

// allKinds is the catalog from which a hunt draws.
var allKinds = slices.Concat(faults, operations)

// trait is what the schedule and the checks know about a kind.
type trait uint

const (
	harmless   trait = 1 << iota // The node stays sound.
	routine                      // It is no fault at all, so nobody may log an error.
	stall                        // The controller is only late, so no live broker may be fenced.
	clean                        // Other suites cause it alone, so here it comes second.
	halts                        // The process does nothing until the fault ends.
	fatal                        // The process may end by itself.
	blinds                       // The node cannot resolve names.
	renumbers                    // The node gets another IP address.
	copies                       // It runs an earlier snapshot of a volume on a spare machine.
	rewinds                      // It puts such a snapshot back.
	released                     // It runs a released version on one node.
	jumps                        // The wall clock jumps.
	siteOutage                   // A service of the site fails, as it may after a power cut.

	moves    // The node advertises another address.
	rebuilds // A new quorum continues the log of the old one.
	rivals   // Several new quorums do, so all but one have to give way.
	stepwise // It waits for a whole cluster between its steps.
	upgrades // It needs a cluster that a release has started.

	yaktOnly       // It does not apply to Apache's controllers.
	needsPasswords // It applies only to a cluster with SASL.
	needsProxy     // It applies only to controllers behind proxies.

	atAll         // It hits all controllers.
	atBroker      // It hits a broker.
	atEveryServer // It hits all controllers and brokers.
	atNewNode     // It hits a fourth controller.
)

func (k *kind) String() string { return k.name }

// is reports whether the kind has one of the traits.
func (k *kind) is(t trait) bool { return k.traits&t != 0 }

func (k *kind) isOperation() bool { return k.procedure != nil }

// hitsOneNode reports whether the kind hits one controller, which the plan chooses.
func (k *kind) hitsOneNode() bool { return !k.is(atAll | atBroker | atEveryServer | atNewNode) }

// disturbs reports whether a fault may keep an operation from succeeding. Without DNS, a controller that
// runs stays sound, but it finds no new member.
func (k *kind) disturbs() bool { return !k.is(harmless) || k.is(blinds) }

func (k *kind) targets() []target {
	if k.hitsOneNode() {
		return []target{theLeader, aFollower}
	}
	return []target{noTarget}
}
