package generator

import (
	"math"
	"reflect"

	"yakt/controller/image"
	"yakt/records"
)

// Values that fields have often.
var (
	topicNames = []string{"orders", "stock", "new.topic", "new_topic"}
	someTexts  = []string{
		"", "orders", "stock", "new.topic", "new_topic", "*", "kafka-cluster", "User:alice", "User:*", "alice",
		"group-1", "1", "2", "-1", "100000", "true", "delete", "compact", "retention.ms", "cleanup.policy",
		"min.insync.replicas", "segment.bytes", "consumer.session.timeout.ms", "metadata.version",
		"group.version", "user", "client-id", "ip", "producer_byte_rate", "controller_mutation_rate",
		"192.0.2.1", "10.0.0.0/8", "*.example",
	}
	someNumbers = []int64{
		0, 1, 2, 3, 4, 5, 7, 8, 10, 16, 30, 32, 100, 4096, 20_000, -1, -2, math.MaxInt8, math.MaxInt16, math.MaxInt32,
		math.MaxInt64, math.MinInt64,
	}
	aclHosts = []string{
		"*", "192.0.2.1", "10.0.0.0/8", "0.0.0.0/0", "192.0.2.7/24", "2001:db8::/32", "::/0", "::ffff:192.0.2.0/120",
		"192.0.2.0/024", "192.0.2.0/33", "fe80::%1/64", "2001:db8::1", "example/8",
	}
)

// fill gives a field with this name a random value.
func (g *Generator) fill(v reflect.Value, name string) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() {
				g.fill(v.Field(i), field.Name)
			}
		}
	case reflect.Slice:
		g.fillList(v, name)
	case reflect.Pointer:
		if !g.oneIn(4) {
			v.Set(reflect.New(v.Type().Elem()))
			g.fill(v.Elem(), name)
		}
	case reflect.String:
		v.SetString(g.text(name))
	case reflect.Bool:
		v.SetBool(g.oneIn(4))
	case reflect.Float64:
		v.SetFloat(float64(pick(g, someNumbers...)) / 2)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(g.number(name)) // SetInt drops the bits that do not fit
	case reflect.Uint8, reflect.Uint16:
		v.SetUint(uint64(g.number(name)))
	case reflect.Array:
		reflect.Copy(v, reflect.ValueOf(g.id()))
	}
}

func (g *Generator) fillList(v reflect.Value, name string) {
	if name == "HMAC" {
		v.SetBytes(g.tokenHMAC())
		return
	}
	n := pick(g, 0, 0, 1, 1, 1, 1, 2, 3)
	if n == 0 && !g.oneIn(4) {
		v.SetZero() // null
		return
	}
	v.Set(reflect.MakeSlice(v.Type(), n, n))
	for i := range n {
		g.fill(v.Index(i), name)
	}
}

// text returns a value for a field with this name.
func (g *Generator) text(name string) string {
	if g.oneIn(4) {
		return pick(g, someTexts...)
	}
	switch name {
	case "Topic", "ResourceName":
		return pick(g, topicNames...)
	case "Principal":
		return pick(g, "User:alice", "User:bob", "User:*", "Group:a:b", ":")
	case "Host":
		return pick(g, aclHosts...)
	case "PrincipalType", "OwnerPrincipalType":
		return "User"
	case "Feature":
		return pick(g, records.SupportedFeatures()...).Name
	case "Configs", "Name":
		return pick(g, "retention.ms", "min.insync.replicas", "segment.bytes")
	}
	return pick(g, someTexts...)
}

// number returns a value for a field with this name.
func (g *Generator) number(name string) int64 {
	if g.oneIn(4) {
		return pick(g, someNumbers...)
	}
	switch name {
	case "BrokerID":
		return int64(g.broker)
	case "Replicas", "NewISR":
		return int64(g.brokerID())
	case "BrokerEpoch":
		return g.epochOf(g.broker)
	case "CurrentMetadataOffset":
		return g.image.EndOffset() - 1
	case "ResourceType":
		return pick[int64](g, 2, 3, 4, 5, 6, 7, 16, 32) // of configs and ACLs
	case "ResourcePatternType":
		return int64(g.between(1, 4))
	case "PermissionType", "UpgradeType":
		return int64(g.between(1, 3))
	case "Operation":
		return int64(g.between(1, 15))
	case "ControllerID":
		return ControllerID
	case "ElectionType":
		return int64(g.between(0, 1))
	case "Partition", "Partitions", "Op":
		return int64(g.between(0, 2))
	case "NumPartitions", "ReplicationFactor", "Count":
		return int64(g.between(-1, 6))
	}
	return pick(g, someNumbers...)
}

func (g *Generator) brokerID() int32 { return int32(g.between(1, numBrokers)) }

// epochOf returns the epoch of a broker, or -1 if it is not registered.
func (g *Generator) epochOf(broker int32) int64 {
	b, ok := g.image.Broker(broker)
	if !ok {
		return -1
	}
	return b.Epoch
}

// tokenHMAC returns the secret of a delegation token, or else an unknown one.
func (g *Generator) tokenHMAC() []byte {
	for t := range g.image.DelegationTokens() {
		if g.oneIn(4) {
			return image.TokenHMAC(image.Secret(TokenKey), t.TokenID)
		}
	}
	return []byte("unknown")
}

// id returns the id of a topic, or a reserved one.
func (g *Generator) id() [16]byte {
	t, ok := g.image.TopicByName(pick(g, topicNames...))
	if ok && !g.oneIn(4) {
		return t.ID
	}
	return records.UUID{15: byte(g.between(0, 3))}
}
