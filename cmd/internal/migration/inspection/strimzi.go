package inspection

// Under Strimzi nobody starts or stops a controller by hand. The variable JAVA_HOME in the node pool decides what a new
// pod runs, and the operator of the cluster deletes pods. This file has the next steps in those words.

import (
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/agreement"
)

// These steps serve several actions.
const (
	// Strimzi does not roll a controller while another one is missing from the quorum, so it only replaces the first.
	replacePod = "Run `kubectl delete pod -n {namespace} {pod}`. The pod restarts with YAKt, " +
		"as long as its node pool sets JAVA_HOME to YAKt's folder."
	awaitPod = "Wait until the pod {pod} runs. If it keeps restarting, read `kubectl logs -n {namespace} {pod}`. " +
		"If that log shows that Apache's controller refuses its directory, put JAVA_HOME back into the node pool, " +
		"so that the pod runs YAKt."
)

// strimziStepTexts replaces some of stepTexts. {handedBack} stands for the pods of all nodes that have handed back.
var strimziStepTexts = map[agreement.Action]string{
	agreement.StartApache: "Take JAVA_HOME out of the node pool, and let Strimzi update its pod set, as in " +
		"docs/install/strimzi.md. Then run `kubectl delete pod -n {namespace} {handedBack} --wait=false`.",
	agreement.StayOrReplace: "Nothing, if the cluster stays with Apache's controllers. To migrate, add JAVA_HOME to " +
		"their node pool, as in docs/install/strimzi.md. Strimzi then replaces the first pod.",
	agreement.Replace: replacePod,
	agreement.MountOrReplace: "Reattach the volume of the waiting node; its line above names the directory. " +
		"Only if it is permanently lost: " + replacePod,
	agreement.StartVoter: awaitPod,
	agreement.StartNode:  awaitPod,
}

// strimziStep returns the words for an action on a controller. It returns false if that is no pod of Strimzi, or if the
// usual words apply there too.
func (r *Report) strimziStep(action agreement.Action, c Controller) (string, bool) {
	pod, isPod := config.StrimziPod(c.Address)
	text, hasText := strimziStepTexts[action]
	if !isPod || !hasText {
		return "", false
	}

	// Changes wait until a majority of Apache's controllers runs, so all these pods are replaced at once.
	var handedBack []string
	for _, other := range r.Controllers {
		otherPod, isPod := config.StrimziPod(other.Address)
		if other.Runs == agreement.HandedBack && isPod {
			handedBack = append(handedBack, otherPod.Name)
		}
	}

	placeholders := strings.NewReplacer(
		"{pod}", pod.Name, "{namespace}", pod.Namespace, "{handedBack}", strings.Join(handedBack, " "))
	return placeholders.Replace(text), true
}
