package stored

// This file has the values that concern single log directories. A *local move* takes a replica to another directory of the same
// broker (KIP-113). The broker copies it, and the partition keeps its list of replicas.

import (
	"cmp"
	"fmt"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

// Disk names a log directory.
type Disk struct {
	Broker int32
	// Path is the path that the broker reports. It is the directory's id if the broker could not be asked for its paths.
	Path string
}

// Compare orders disks by broker, and then by path.
func (d Disk) Compare(other Disk) int {
	return cmp.Or(cmp.Compare(d.Broker, other.Broker), cmp.Compare(d.Path, other.Path))
}

// diskFormat is BROKER.PATH.
var diskFormat = &format[Disk]{
	encode: func(d Disk) string { return fmt.Sprintf("%d.%s", d.Broker, d.Path) },
	decode: func(text string) (Disk, bool) {
		broker, path, _ := strings.Cut(text, ".")
		id, valid := brokerID.decode(broker)
		return Disk{Broker: id, Path: path}, valid && path != ""
	},
}

// LocalMoveRule says when the drain of a disk uses the broker's other disks.
type LocalMoveRule string

const (
	// LocalIfSafe uses them first, unless the broker's release has known bugs in local moves.
	LocalIfSafe LocalMoveRule = ""
	// LocalAccepted also uses them on such a broker, for the replicas that no other broker can take.
	LocalAccepted LocalMoveRule = "accept"
	// LocalNever sends all replicas to other brokers.
	LocalNever LocalMoveRule = "never"
)

// DiskDrain is the goal that a log directory has no replicas.
type DiskDrain struct {
	// ID is the directory's id in the metadata. It is zero while that is unknown, and records.DirectoryLost for a failed directory
	// whose id no replica shows.
	ID   records.UUID
	Rule LocalMoveRule
	// Emptied says that the broker has reported the directory as empty. That stays true while the broker is stopped for the
	// removal of the disk.
	Emptied bool
}

// HasID reports whether the metadata can show which replicas are in the directory.
func (d DiskDrain) HasID() bool { return d.ID != records.ZeroUUID }

// diskDrainFormat is ID, Emptied, and Rule in Go's quotes.
var diskDrainFormat = &format[DiskDrain]{
	encode: func(d DiskDrain) string { return fmt.Sprintf("%v %t %q", d.ID, d.Emptied, d.Rule) },
	decode: func(text string) (d DiskDrain, valid bool) {
		var id string
		valid = scan(text, "%s %t %q", &id, &d.Emptied, &d.Rule)
		d.ID, _ = records.ParseUUID(id) // An invalid one counts as unknown.
		return d, valid
	},
}

// Replica names the replica of a partition on a broker.
type Replica struct {
	image.PartitionKey
	Broker int32
}

// Compare orders replicas by partition, and then by broker.
func (r Replica) Compare(other Replica) int {
	return cmp.Or(r.PartitionKey.Compare(other.PartitionKey), cmp.Compare(r.Broker, other.Broker))
}

// replicaFormat is TOPICID.PARTITION.BROKER.
var replicaFormat = &format[Replica]{
	encode: func(r Replica) string { return fmt.Sprintf("%s.%d.%d", r.Topic, r.ID, r.Broker) },
	decode: func(text string) (r Replica, valid bool) {
		topic, numbers, _ := strings.Cut(text, ".")
		r.Topic, valid = topicID.decode(topic)
		return r, valid && scan(numbers, "%d.%d", &r.ID, &r.Broker)
	},
}

// LocalMove takes the replica of a partition from one log directory of its broker to another. How far it is, is never stored,
// and the metadata does not show it either. Only the broker's DescribeLogDirs does.
type LocalMove struct {
	Broker   int32
	From, To string
	// Automatic says that a policy has asked for the move, and no operator.
	Automatic bool
	// Cancelled says that the broker is to discard its copy.
	Cancelled bool
}

// Source returns the directory that the replica leaves.
func (m LocalMove) Source() Disk { return Disk{m.Broker, m.From} }

// Target returns the directory that gets the replica.
func (m LocalMove) Target() Disk { return Disk{m.Broker, m.To} }

// Cordon is an entry that the balancer has added to a broker's cordoned.log.dirs.
type Cordon struct {
	// BrokerEpoch is that of the process which is known to have the directory. The next one may lack it.
	BrokerEpoch int64
	// Static is the cordoned.log.dirs in that process's properties file, which the stored config overrides and so has to repeat.
	Static string
}
