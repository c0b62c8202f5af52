package records

// This file has the strict reader of metadata records. ReadRecord is as tolerant as Apache's reader. The strict one
// accepts only what a controller writes: the canonical bytes, with values that have a meaning in Kafka.

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// errNotCanonical means that a record can be read, but would be written with other bytes.
var errNotCanonical = errors.New("the record is readable, but Kafka would encode it with different bytes")

// ReadRecordStrict reads a record value and fails if no controller would write it.
//
// It fails if AppendRecord would write other bytes, although Apache's reader accepts them. Examples
// are long varints, a bool of 2, invalid UTF-8, and tags that are unsorted, repeated or of the
// wrong size. It also fails on numbers that have no meaning in their field.
func ReadRecordStrict(value []byte) (Record, int16, error) {
	r, version, err := ReadRecord(value)
	if err != nil {
		return nil, 0, err
	}

	// AppendRecord writes a negative version back unchanged, so the comparison below would accept it.
	if version < 0 {
		return nil, 0, errNoVersion(r.APIKey(), int32(version))
	}

	canonical, err := AppendRecord(make([]byte, 0, len(value)), r, version)
	if err != nil {
		return nil, 0, err
	}
	if !bytes.Equal(canonical, value) {
		pos := firstDifference(canonical, value)
		return nil, 0, fmt.Errorf("records: %v version %d: byte %d: %w", r.APIKey(), version, pos, errNotCanonical)
	}

	if err := checkEnums(r); err != nil {
		return nil, 0, fmt.Errorf("records: %v: %w", r.APIKey(), err)
	}
	return r, version, nil
}

// firstDifference returns the first position at which a and b differ, or at which one of them ends.
func firstDifference(a, b []byte) int {
	pos := 0
	for pos < len(a) && pos < len(b) && a[pos] == b[pos] {
		pos++
	}
	return pos
}

// Each pair is the first and the last value of one of Kafka's enums that a record can have. Lower values of the
// enums of ACLs mean "unknown", or are for filters, such as "any".
const (
	securityPlaintext = 0
	securitySASLSSL   = 3

	scramSHA256 = 1
	scramSHA512 = 2

	aclResourceTopic = 2
	aclResourceUser  = 7

	aclPatternLiteral  = 3
	aclPatternPrefixed = 4

	aclOperationAll            = 2
	aclOperationTwoPhaseCommit = 15

	aclPermissionDeny  = 2
	aclPermissionAllow = 3
)

// These are the types of resources whose configs are in the metadata log, as numbered by Kafka's ConfigResource.
const (
	configResourceTopic         = 2
	configResourceBroker        = 4
	configResourceClientMetrics = 16
	configResourceGroup         = 32
)

// checkEnums checks the fields whose numbers or words have fixed meanings.
func checkEnums(r Record) error {
	switch r := r.(type) {
	case *RegisterBroker:
		return checkEndpoints(r.EndPoints)
	case *RegisterController:
		return checkEndpoints(r.EndPoints)
	case *Partition:
		return checkRange("leaderRecoveryState", r.LeaderRecoveryState, leaderRecovered, leaderRecovering)
	case *PartitionChange:
		return checkRange("leaderRecoveryState", r.LeaderRecoveryState, RecoveryStateUnchanged, leaderRecovering)
	case *Config:
		return checkConfigResourceType(r.ResourceType)
	case *BrokerRegistrationChange:
		return checkRegistrationChange(r)
	case *UserScramCredential:
		return checkRange("mechanism", r.Mechanism, scramSHA256, scramSHA512)
	case *RemoveUserScramCredential:
		return checkRange("mechanism", r.Mechanism, scramSHA256, scramSHA512)
	case *ClientQuota:
		return checkQuotaEntity(r.Entity)
	case *AccessControlEntry:
		return checkACL(r)
	}
	return nil
}

func checkEndpoints(endpoints []Endpoint) error {
	for _, endpoint := range endpoints {
		if endpoint.SecurityProtocol < securityPlaintext || endpoint.SecurityProtocol > securitySASLSSL {
			return fmt.Errorf("securityProtocol: %d is unknown", endpoint.SecurityProtocol)
		}
	}
	return nil
}

func checkConfigResourceType(resourceType int8) error {
	switch resourceType {
	case configResourceTopic, configResourceBroker, configResourceClientMetrics, configResourceGroup:
		return nil
	}
	return fmt.Errorf("resourceType: %d is unknown", resourceType)
}

func checkRegistrationChange(r *BrokerRegistrationChange) error {
	if err := checkRange("fenced", r.Fenced, changeUnfence, changeFence); err != nil {
		return err
	}
	return checkRange("inControlledShutdown", r.InControlledShutdown, changeNothing, changeBeginShutdown)
}

func checkQuotaEntity(entity []QuotaEntity) error {
	knownTypes := []string{"user", "client-id", "ip"}
	for _, part := range entity {
		if !slices.Contains(knownTypes, part.Type) {
			return fmt.Errorf("entityType: %q is unknown", part.Type)
		}
	}
	return nil
}

func checkACL(r *AccessControlEntry) error {
	if err := checkRange("resourceType", r.ResourceType, aclResourceTopic, aclResourceUser); err != nil {
		return err
	}
	if err := checkRange("patternType", r.PatternType, aclPatternLiteral, aclPatternPrefixed); err != nil {
		return err
	}
	if err := checkRange("operation", r.Operation, aclOperationAll, aclOperationTwoPhaseCommit); err != nil {
		return err
	}
	return checkRange("permissionType", r.PermissionType, aclPermissionDeny, aclPermissionAllow)
}

// checkRange returns an error for the named field unless its value is between first and last, both included.
func checkRange(name string, value, first, last int8) error {
	if value < first || value > last {
		return fmt.Errorf("%s: %d is unknown", name, value)
	}
	return nil
}
