package health

// This file says how one topic gets into the durability guarantee, by the steps that the status gives for all topics.

import (
	"yakt/controller/image"
	"yakt/httpapi/health/guarantee"
)

// TopicGuarantee is the verdict on one topic, with its remedy.
type TopicGuarantee struct {
	guarantee.Report
	Remedy string `json:"remedy" doc:"The next steps that bring this topic into the guarantee, as text. Empty unless it is outside."`
	Steps  []Step `json:"steps" doc:"The steps of the remedy, for scripts."`
}

// explainGuarantee returns nil if the caller may not learn the verdict.
func (c *cluster) explainGuarantee(t *image.Topic) *TopicGuarantee {
	if !c.sight.seesGuarantee(t.Name) {
		return nil
	}
	judge := guarantee.NewJudge(c.img, GuaranteeFacts(c.facts))
	explained := &TopicGuarantee{Report: judge.Report(t, c.sight.ClusterConfigs), Steps: []Step{}}
	if explained.Status != guarantee.Outside {
		return explained
	}

	census := guaranteeCensus{sight: c.sight}
	census.add(t, judge.Topic(t))

	// One topic says nothing about the others. A higher default could stop their writes, so the commands change only this one.
	census.repairs.defaultMustWait = true
	census.repairs.inheritsUnclean = false

	fix := c.completeRemedy(c.guaranteeRemedy(&census), topicsOutsideGuaranteeCheck.kafkaHint)
	explained.Steps, explained.Remedy = fix.stepsAndText()
	return explained
}
