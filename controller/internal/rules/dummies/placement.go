package dummies

// This file decides which controller's address each hosted dummy has. A client asks the brokers that it knows before it
// returns to its bootstrap servers, so some of those must outlive any one controller.

import (
	"cmp"
	"slices"
)

// maxAtActive limits the dummies that a failover takes with it. franz-go gives up a Metadata request after four brokers.
const maxAtActive = 3

// Address is a controller's first listener.
type Address struct {
	Host             string
	Port             uint16
	SecurityProtocol int16
}

// Spread returns the address that each dummy should have, given its present one. It divides the dummies among the active
// controller and the standbys, and moves as few as it can, because a move ends the clients' connections.
func Spread(present []Address, active Address, standbys []Address) []Address {
	room := shares(present, active, standbys)
	var moving []int
	for i, address := range present {
		if room[address] > 0 {
			room[address]--
		} else {
			moving = append(moving, i)
		}
	}

	next := slices.Clone(present)
	hosts := append(slices.Clone(standbys), active)
	for _, i := range moving {
		for room[hosts[0]] == 0 {
			hosts = hosts[1:]
		}
		next[i] = hosts[0]
		room[hosts[0]]--
	}
	return next
}

// shares returns how many dummies each controller gets.
func shares(present []Address, active Address, standbys []Address) map[Address]int {
	if len(standbys) == 0 {
		return map[Address]int{active: len(present)}
	}

	// A remainder goes to the standbys that have the most dummies already.
	hosted := map[Address]int{}
	for _, address := range present {
		hosted[address]++
	}
	fullestFirst := slices.Clone(standbys)
	slices.SortStableFunc(fullestFirst, func(a, b Address) int { return cmp.Compare(hosted[b], hosted[a]) })

	atActive := min(len(present)/(len(standbys)+1), maxAtActive)
	share := map[Address]int{active: atActive}
	for i := range len(present) - atActive {
		share[fullestFirst[i%len(standbys)]]++
	}
	return share
}
