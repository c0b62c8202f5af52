package events

// This file recognizes a min.insync.replicas that the controller has written by itself. Without a cause, its event would look like
// the change of an unknown user, or of the one who has requested a reassignment.

import (
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// CauseOfConfig returns why the controller has changed a config by itself, or "" if it has not. Such a record is followed by one
// that stores the same value as the controller's own. The arguments are those of OfBalancer.
func CauseOfConfig(before *image.Image, r *records.Config, later []records.Record) Cause {
	if r.Name != configs.MinISR {
		return ""
	}
	marker := nextConfig(later)
	if marker == nil || marker.ResourceName != stored.Resource || (marker.Value == nil) != (r.Value == nil) {
		return ""
	}

	if r.ResourceType == image.ConfigBroker && marker.Name == stored.AutomaticMinISR.Name && r.Value != nil {
		return AutomaticDefault
	}
	t, exists := before.TopicByName(r.ResourceName)
	switch {
	case !exists || marker.Name != stored.HeldMinISRs.Of(t.ID).Name:
		return ""
	case r.Value == nil:
		return HoldEnded
	}
	return Hold
}

// nextConfig returns the first of some records if that is a config. It skips the ClearELR that a new minimum can cause.
func nextConfig(later []records.Record) *records.Config {
	for _, r := range later {
		if _, clearsELR := r.(*records.ClearELR); !clearsELR {
			config, _ := r.(*records.Config)
			return config
		}
	}
	return nil
}
