package survey

// Under Strimzi nobody starts or stops a controller by hand. The variable JAVA_HOME in the node pool decides what a new
// pod runs, and the operator of the cluster deletes pods. This file has the next steps in those words.

import (
	"regexp"
	"strings"

	"yakt/cmd/internal/migration/agreement"
)

// strimziAddress matches the address that Strimzi gives a controller. Its groups are the pod and the namespace.
var strimziAddress = regexp.MustCompile(`^([a-z0-9-]+)\.[a-z0-9-]+-kafka-brokers\.([a-z0-9-]+)\.svc[a-z0-9.-]*:9090$`)

// These steps serve several actions.
const (
	// Strimzi does not roll a controller while another one is missing from the quorum, so it only replaces the first.
	replacePod = "Run `kubectl delete pod -n {namespace} {pod}`. It returns as YAKt while its node pool has JAVA_HOME."
	awaitPod   = "Wait until the pod {pod} runs. If Apache's controller refuses its directory there, " +
		"put JAVA_HOME back into the node pool."
)

// strimziStepTexts replaces some of stepTexts. {handedBack} stands for the pods of all nodes that have handed back.
var strimziStepTexts = map[agreement.Action]string{
	agreement.StartApache: "Take JAVA_HOME out of the node pool, and let Strimzi update its pod set, as in " +
		"docs/strimzi.md. Then run `kubectl delete pod -n {namespace} {handedBack}`.",
	agreement.StayOrReplace: "Nothing, if the cluster stays with Apache's controllers. To migrate, add JAVA_HOME to " +
		"their node pool, as in docs/strimzi.md. Strimzi then replaces the first pod.",
	agreement.Replace:        replacePod,
	agreement.MountOrReplace: "Give a waiting node its volume back. Only if that is lost for good: " + replacePod,
	agreement.StartVoter:     awaitPod,
	agreement.StartNode:      awaitPod,
}

// strimziStep returns the words for an action on a controller. It returns false if that is no pod of Strimzi, or if the
// usual words apply there too.
func (r *Report) strimziStep(action agreement.Action, c Controller) (string, bool) {
	groups := strimziAddress.FindStringSubmatch(c.Address)
	text, hasText := strimziStepTexts[action]
	if groups == nil || !hasText {
		return "", false
	}

	// Changes wait until a majority of Apache's controllers runs, so all these pods are replaced at once.
	var handedBack []string
	for _, other := range r.Controllers {
		otherGroups := strimziAddress.FindStringSubmatch(other.Address)
		if other.Runs == agreement.HandedBack && otherGroups != nil {
			handedBack = append(handedBack, otherGroups[1])
		}
	}

	placeholders := strings.NewReplacer(
		"{pod}", groups[1], "{namespace}", groups[2], "{handedBack}", strings.Join(handedBack, " "))
	return placeholders.Replace(text), true
}
