//go:build linux

package hunt

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
)

// trouble is how the name server treats the questions of a machine.
type trouble int

const (
	refuses trouble = iota + 1
	silent
)

// nameServer answers DNS questions for the full and short names of controllers and their copies. Its
// faults concern only the questions of controllers, so brokers always get the truth.
type nameServer struct {
	conn     *net.UDPConn
	machines []*machine

	mu       sync.Mutex
	troubles map[*machine][]trouble  // by who asks
	cached   map[*machine]netip.Addr // by who is asked for
}

func startNameServer(ip string, machines []*machine) (*nameServer, error) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip), Port: 53})
	if err != nil {
		return nil, err
	}
	s := &nameServer{conn: conn, machines: machines, troubles: map[*machine][]trouble{}, cached: map[*machine]netip.Addr{}}
	go func() {
		packet := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFromUDPAddrPort(packet)
			if err != nil {
				return // closed
			}
			if response := s.respond(packet[:n], from.Addr().Unmap()); response != nil {
				conn.WriteToUDPAddrPort(response, from) // a resolver asks again
			}
		}
	}()
	return s, nil
}

// fail stops resolving names for some machines.
func (s *nameServer) fail(how trouble, machines ...*machine) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range machines {
		s.troubles[m] = append(s.troubles[m], how)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, m := range machines {
			s.troubles[m] = s.troubles[m][:len(s.troubles[m])-1]
		}
	}
}

// cache keeps answering with the present address of a machine, even if it gets another.
func (s *nameServer) cache(m *machine) (expire func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cached[m] = m.address().Addr()
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.cached, m)
	}
}

// The parts of a message (RFC 1035) that the server needs.
const (
	headerSize  = 12
	typeA       = 1
	noSuchName  = 3
	refusedCode = 5
)

// respond returns the response to a query, or nil.
func (s *nameServer) respond(query []byte, from netip.Addr) []byte {
	var labels []string
	end := headerSize
	for end < len(query) && query[end] != 0 && end+1+int(query[end]) < len(query) {
		labels = append(labels, string(query[end+1:end+1+int(query[end])]))
		end += 1 + int(query[end])
	}
	end += 5 // the empty label, the type and the class
	if end > len(query) {
		return nil
	}
	response := slices.Clone(query[:end])
	copy(response[2:], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}) // an authoritative response with one question

	ip, how := s.resolve(strings.ToLower(strings.Join(labels, ".")), from)
	switch {
	case how == silent:
		return nil
	case how == refuses:
		response[3] |= refusedCode
	case !ip.IsValid():
		response[3] |= noSuchName
	case binary.BigEndian.Uint16(query[end-4:]) == typeA:
		response[7] = 1                                                           // one answer:
		response = append(response, 0xc0, headerSize, 0, typeA, 0, 1, 0, 0, 0, 0) // that name, for 0 seconds
		response = append(append(response, 0, 4), ip.AsSlice()...)
	}
	return response
}

func (s *nameServer) resolve(name string, from netip.Addr) (ip netip.Addr, how trouble) {
	s.mu.Lock()
	defer s.mu.Unlock()
	asker := slices.IndexFunc(s.machines, func(m *machine) bool { return m.address().Addr() == from })
	if asker >= 0 && len(s.troubles[s.machines[asker]]) > 0 {
		return ip, slices.Max(s.troubles[s.machines[asker]])
	}
	for _, m := range s.machines {
		if name != m.hostName() && name != m.name {
			continue
		}
		if old, ok := s.cached[m]; ok && asker >= 0 && s.machines[asker] != m {
			return old, 0
		}
		return m.address().Addr(), 0
	}
	return ip, 0
}
