package health

// This file names many brokers by their racks. "Rack b" tells an operator where to look, and ten ids do not.

import (
	"fmt"
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"

	"yakt/records/text/printed"
)

// maxBrokersByID is how many brokers the summary of a check names by their ids, even if they are a whole rack.
const maxBrokersByID = 3

// brokersByRack returns the registered brokers of each rack.
func (c *cluster) brokersByRack() map[string][]int32 {
	racks := map[string][]int32{}
	for b := range c.img.Brokers() {
		if b.Rack != nil && *b.Rack != "" {
			racks[*b.Rack] = append(racks[*b.Rack], b.ID)
		}
	}
	return racks
}

// splitByRack returns the racks whose brokers are all in a list, and the other brokers of the list. A rack with a single
// broker does not count, because nothing suggests that the rack is at fault.
func (c *cluster) splitByRack(brokers []int32) (wholeRacks []string, others []int32) {
	others = brokers
	racks := c.brokersByRack()
	for _, name := range slices.Sorted(maps.Keys(racks)) {
		members := racks[name]
		if len(members) > 1 && len(without(members, brokers...)) == 0 {
			wholeRacks = append(wholeRacks, name)
			others = without(others, members...)
		}
	}
	return wholeRacks, others
}

// wholeRacksFirst returns some brokers, with those that make up whole racks at the beginning.
func (c *cluster) wholeRacksFirst(brokers []int32) []int32 {
	_, others := c.splitByRack(brokers)
	return append(without(brokers, others...), others...)
}

// nameByRack names some brokers as in "rack b (10 brokers) and broker 103 (rack a)". count is the number of racks and
// single brokers, for the form of a verb. A broker chooses the name of its rack, so the length of that is limited.
func (c *cluster) nameByRack(brokers []int32) (names string, count int) {
	if len(brokers) > maxBrokersByID && len(filter(brokers, c.isRegistered)) == c.img.NumBrokers() {
		return "all " + printed.Amount(len(brokers), kindBroker), len(brokers)
	}

	racks := c.brokersByRack()
	wholeRacks, others := c.splitByRack(brokers)
	var parts []string
	for _, name := range atMost(maxNamed, wholeRacks) {
		parts = append(parts, fmt.Sprintf("rack %.100s (%d brokers)", name, len(racks[name])))
	}
	if len(wholeRacks) > maxNamed {
		parts = append(parts, printed.Amount(len(wholeRacks)-maxNamed, "more rack"))
	}
	if len(others) > 0 {
		parts = append(parts, nameAll(kindBroker, others)+commonRack(racks, others))
	}
	return english.WordSeries(parts, "and"), len(wholeRacks) + len(others)
}

// commonRack returns " (rack NAME)" if all of some brokers are in one rack, and otherwise "".
func commonRack(racks map[string][]int32, brokers []int32) string {
	for name, members := range racks {
		if len(without(brokers, members...)) == 0 {
			return fmt.Sprintf(" (rack %.100s)", name)
		}
	}
	return ""
}

// nameBrokers is nameByRack for the summary of a check, where a few ids are clearer.
func (c *cluster) nameBrokers(brokers []int32) (names string, count int) {
	if len(brokers) <= maxBrokersByID {
		return nameAll(kindBroker, brokers), len(brokers)
	}
	return c.nameByRack(brokers)
}

// brokersWith is finding.subjectWith for brokers, which it names by their racks where that fits.
func (c *cluster) brokersWith(brokers []int32, singularVerb, pluralVerb string) string {
	names, count := c.nameBrokers(brokers)
	return capitalized(names) + " " + english.PluralWord(count, singularVerb, pluralVerb)
}
