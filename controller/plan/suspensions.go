package plan

// This file lets an operator end the suspension of the controller's queries to a broker (decision 41).

import (
	"yakt/controller/access"
	"yakt/controller/internal/stored/suspension"
	"yakt/records"
)

// ResumeQueries clears the mark that suspends the queries to a broker. Without a mark, it succeeds and changes nothing.
func ResumeQueries(v *View, broker int32) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	b, refusal := v.registeredBroker(broker)
	if refusal != nil {
		return refuseManual(refusal)
	}
	if !suspension.Read(v.Image).Covers(b) {
		return ManualResponse{}, Result{}
	}
	return ManualResponse{}, Result{Records: []records.Record{suspension.Unmark(broker)}}
}
