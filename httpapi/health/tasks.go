package health

// This file checks for periodic tasks that keep failing. Each process decides that for its own tasks, so a new task needs
// no change here.

import (
	"fmt"
	"maps"
	"slices"
)

// checkFailingTasks warns of the controllers on which a task keeps failing, or of the shadow's own tasks.
func (c *cluster) checkFailingTasks(checks *checkList) {
	var found finding
	allTasks := map[string]string{}
	for id, node := range c.reports() {
		for _, task := range slices.Sorted(maps.Keys(node.FailingTasks)) {
			found.addNode(kindController, id, describeTask(task, node.FailingTasks[task]))
		}
		maps.Copy(allTasks, node.FailingTasks)
	}
	subject := found.subjectWith("keeps", "keep")
	fix := found.remedyForAll(FixTask)

	if c.facts.Shadow {
		allTasks = c.facts.ShadowTasks
		for _, task := range slices.Sorted(maps.Keys(allTasks)) {
			found.add("task", "shadow", describeTask(task, allTasks[task]))
		}
		subject = "The shadow keeps"
		fix = remedy{hint: "Fix the reported error on the shadow's host. The shadow retries automatically."}
	}

	summary := subject + " failing to " + joined(slices.Sorted(maps.Keys(allTasks)), "and") + "."
	checks.add("TASK_FAILING", Warning, found, summary, fix)
}

func describeTask(task, failure string) string {
	return fmt.Sprintf("it has failed to %s %s", task, failure)
}
