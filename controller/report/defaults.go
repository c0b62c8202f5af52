package report

// This file says which of the defaults that follow the cluster have yet to do so.

import (
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// maxWaitingTopics limits the topics that a WaitingTopics names.
const maxWaitingTopics = 100

// PendingDefaults is what the active controller is waiting to change by itself.
type PendingDefaults struct {
	// Growth has the topics that were created while brokers were missing, and cannot get their other replicas now.
	Growth WaitingTopics `json:"growth,omitzero"`
	// LowerMinISR is the min.insync.replicas of all brokers' files while the automatic one is higher. Otherwise it is 0.
	LowerMinISR int `json:"lowerMinIsr,omitzero"`
}

// WaitingTopics counts topics, and names the first ones.
type WaitingTopics struct {
	Count int            `json:"count"`
	First []WaitingTopic `json:"first"`
}

// WaitingTopic is a topic with the reason why it waits.
type WaitingTopic struct {
	Topic  string `json:"topic"`
	Reason string `json:"reason"`
}

// Add counts a topic, and names it if there is room.
func (w *WaitingTopics) Add(topic, reason string) {
	w.Count++
	if len(w.First) < maxWaitingTopics {
		w.First = append(w.First, WaitingTopic{Topic: topic, Reason: reason})
	}
}

// GrowsTo returns the replication factor that a topic which was just created will get by itself, or 0 if it keeps its own.
func GrowsTo(img *image.Image, topic records.UUID) int {
	if stored.AutoFactors.Of(topic).Exists(img) {
		return goals.SafeFactor
	}
	return 0
}

// OnlyGrowthIsPaused reports whether an operator has paused the growth of topics, and no policy could start a move either.
func OnlyGrowthIsPaused(img *image.Image) bool {
	return stored.GrowthPaused.Exists(img) && !goals.ReadPolicies(img).Automatic()
}
