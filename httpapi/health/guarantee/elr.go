package guarantee

// This file is about the step that gives a migrated cluster the guarantee. With ELR, all brokers have one min.insync.replicas.
// So enabling it deletes the values of single brokers, and stores one for all, which overrides their files. That changes nothing if
// YAKt knows that all use the same. Apache's controller and earlier releases store their own setting, which may be lower.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/httpapi/risks"
)

// kafkasDefaultMinISR stands in for the file of a dummy broker, which has none.
const kafkasDefaultMinISR = 1

// minISRs has the distinct values of min.insync.replicas that some brokers use, in ascending order. 0 stands for unknown ones.
type minISRs []int

// minISRsInUse returns the values that the brokers apply to a topic which sets none.
func minISRsInUse(img *image.Image, facts Facts) minISRs {
	var values minISRs
	for b := range img.Brokers() {
		inFile := facts.MinISRs[b.ID].Static
		if b.Manual() {
			inFile = kafkasDefaultMinISR
		}
		values = append(values, cmp.Or(storedMinISR(img, nodeResource(b.ID)), storedMinISR(img, allBrokers), inFile))
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// common returns the value that all brokers are known to use, or 0.
func (m minISRs) common() int {
	if len(m) != 1 {
		return 0
	}
	return m[0]
}

// areKeptBy reports whether no broker's value changes if all get the one that an image stores for all.
func (m minISRs) areKeptBy(img *image.Image) bool {
	return len(m) == 0 || (m.common() != 0 && m.common() == storedMinISR(img, allBrokers))
}

// whyNotCommon says why Common returns 0, as a part of a sentence.
func (m minISRs) whyNotCommon() string {
	var known []string
	for _, value := range m {
		if value != 0 {
			known = append(known, strconv.Itoa(value))
		}
	}
	switch len(known) {
	case 0:
		return "the values that the brokers use today are unknown"
	case 1:
		return "some brokers use " + known[0] + " today, but the values of the others are unknown"
	}
	return "the values that the brokers use today differ (" + strings.Join(known, ", ") + ")"
}

// AdviceBeforeELR returns the sentences on what to do before ELR is enabled, or "" if there is nothing. storeCommand returns the
// command that stores a value, or a placeholder, for all brokers.
func AdviceBeforeELR(img *image.Image, facts Facts, storeCommand func(value string) string) string {
	const effect = "Enabling ELR gives all brokers one min.insync.replicas, which overrides their own"
	switch inUse := minISRsInUse(img, facts); {
	case inUse.areKeptBy(img):
		return ""
	case inUse.common() == 0:
		return effect + ", and " + inUse.whyNotCommon() + ". So first choose a value N, and store it: `" + storeCommand("N") + "`."
	default:
		return effect + ". So first store the value that they use today: `" + storeCommand(strconv.Itoa(inUse.common())) + "`."
	}
}

// RisksOfEnablingELR warns if the records that enable ELR change the min.insync.replicas of any broker, or may.
func RisksOfEnablingELR(before, after *image.Image, facts Facts) []risks.Risk {
	inUse := minISRsInUse(before, facts)
	if inUse.areKeptBy(after) {
		return nil
	}

	const cause = "enabling ELR stores one min.insync.replicas for all brokers and deletes those of single brokers"
	from, to := inUse.common(), storedMinISR(after, allBrokers)
	var message string
	switch {
	case from == 0:
		message = fmt.Sprintf("%s, so it is %d for each topic that sets none; %s, so check whether %[2]d is right",
			cause, to, inUse.whyNotCommon())
	case to < from:
		message = fmt.Sprintf("%s, so it falls from %d to %d for each topic that sets none, and fewer replicas acknowledge a message",
			cause, from, to)
	default:
		message = fmt.Sprintf("%s, so it rises from %d to %d for each topic that sets none, which can stop writes with acks=all",
			cause, from, to)
	}
	if from != 0 {
		message += fmt.Sprintf("; to keep or restore the value, run `yakt brokers alter --all --set min.insync.replicas=%d --yes`", from)
	}
	return []risks.Risk{{Code: risks.MinISRReplaced, Message: message}}
}
