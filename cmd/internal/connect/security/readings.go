package security

// Kafka reads properties as ISO 8859-1, but most files are saved as UTF-8. So a secret with characters outside ASCII
// has two readings: "pässword" in UTF-8 is "pÃ¤ssword" to Kafka. Whoever has created the store or the user may have
// used either, so this file tries both. Package config produces the readings.

import (
	"maps"
	"net"
	"slices"
	"sync/atomic"

	"yakt/cmd/internal/connect/peers"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// NewTLS sets up TLS from ssl.* properties, as ssl.New does. If that fails, it tries the readings of their passwords
// in inUTF8. If nothing works, the error is that for the unchanged properties.
func NewTLS(properties, inUTF8 map[string]string, side ssl.Side) (*ssl.TLS, error) {
	tls, firstErr := ssl.New(properties, side)
	if firstErr == nil {
		return tls, nil
	}

	// Each password may need another reading, so all combinations are tried. Bit i of a combination chooses UTF-8 for
	// ambiguous[i]. The loop begins with UTF-8 for all, and omits 0, which has just failed.
	ambiguous := ambiguousPasswords(properties, inUTF8)
	allInUTF8 := (1 << len(ambiguous)) - 1
	for combination := allInUTF8; combination > 0; combination-- {
		mixed := maps.Clone(properties)
		for i, key := range ambiguous {
			if combination&(1<<i) != 0 {
				mixed[key] = inUTF8[key]
			}
		}

		if tls, err := ssl.New(mixed, side); err == nil {
			return tls, nil
		}
	}
	return tls, firstErr
}

// ambiguousPasswords returns the keys of those passwords of TLS whose two readings differ.
func ambiguousPasswords(properties, inUTF8 map[string]string) []string {
	var keys []string
	for _, key := range []string{"ssl.keystore.password", "ssl.key.password", "ssl.truststore.password"} {
		if inUTF8[key] != "" && inUTF8[key] != properties[key] {
			keys = append(keys, key)
		}
	}
	return keys
}

// Login is a client's credentials for SASL, in one or two readings. Any goroutine may use it.
type Login struct {
	// readings has the credentials once for each reading.
	readings []sasl.Login
	// lastAccepted is the index of the reading that a server has last accepted. The next Dial begins with it.
	lastAccepted atomic.Int32
}

// NewLogin returns a login that tries the readings in this order.
func NewLogin(readings ...sasl.Login) *Login { return &Login{readings: readings} }

// Dial calls dial with one reading after the other, until one works, and returns the result of the last call. dial must
// both connect and log in, because a server closes the connection after wrong credentials.
func (l *Login) Dial(dial func(sasl.Login) (net.Conn, error)) (conn net.Conn, err error) {
	first := int(l.lastAccepted.Load())
	for attempt := range l.readings {
		index := (first + attempt) % len(l.readings)
		conn, err = dial(l.readings[index])
		if err == nil {
			l.lastAccepted.Store(int32(index))
			break
		}

		// Such a failure says nothing about the credentials, so the other reading would not help.
		if wire.HungUp(err) || peers.TimedOut(err) {
			break
		}
	}
	return conn, err
}

// User returns the name of the user in Kafka's reading.
func (l *Login) User() string { return l.kafkaReading().User() }

// kafkaReading returns the reading that Apache's controllers accept. In the login of a node, that is the last one.
func (l *Login) kafkaReading() sasl.Login { return l.readings[len(l.readings)-1] }

// hasPrincipal reports whether a principal is that of this login, in any reading.
func (l *Login) hasPrincipal(principal string) bool {
	return slices.ContainsFunc(l.readings, func(reading sasl.Login) bool { return principal == "User:"+reading.User() })
}

// isListedIn reports whether any reading of a PLAIN login matches a table of passwords by user name.
func (l *Login) isListedIn(passwords map[string]string) bool {
	for _, reading := range l.readings {
		// A sasl.Login does not reveal its password. But the first message of PLAIN is NUL, user, NUL, password.
		_, message, _ := reading.Start()
		user := reading.User()
		if string(message) == "\x00"+user+"\x00"+passwords[user] {
			return true
		}
	}
	return false
}
