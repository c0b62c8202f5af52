package workplan

// This file tells operators about moves onto dummy brokers, which copy nothing unless --dummy-catch-up simulates that.

import "yakt/controller/internal/rules/dummies"

// WhyNoCatchUp says why a new replica on a broker will not join the ISR by itself, or returns "".
//
// endless says that the move can never finish. That is certain only for the dummies of --dummy-brokers. Whoever has
// registered a dummy over HTTP may also send AlterPartition in its name.
func (c *Cluster) WhyNoCatchUp(broker int32) (reason string, endless bool) {
	b, registered := c.Image.Broker(broker)
	if !registered || !b.Manual() {
		return "", false
	}

	if _, hasReal := dummies.FirstReal(c.Image); hasReal {
		reason = "Moves onto dummy (simulated) brokers cannot finish while a real broker is registered, even with --dummy-catch-up. " +
			"Cancel them by repeating their command with --undo, such as `yakt drain ID --undo`."
	} else if !c.DummiesCatchUp {
		reason = "Dummy (simulated) brokers do not catch up, so moves onto them cannot finish. " +
			"Restart the controller with --dummy-catch-up=1s."
	}
	return reason, reason != "" && dummies.IsHosted(b)
}
