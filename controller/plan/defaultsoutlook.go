package plan

// This file tells an operator before a migration how YAKt's defaults for new topics differ from those of Apache's controller.

import (
	"fmt"

	"yakt/controller/image"
)

// DefaultFactorOutlook says how many replicas new topics will get after a migration. It returns "" if that is one, as before.
// properties are those of the controllers, or nil if they are unknown.
func DefaultFactorOutlook(img *image.Image, properties map[string]string) string {
	const key = "default.replication.factor"
	factor := newPlacementPool(img, withStopping).automaticFactor()
	if factor == 1 || properties[key] != "" {
		return ""
	}

	condition := "The controllers do not set " + key + ". So with YAKt,"
	if properties == nil {
		condition = "Unless the controllers set " + key + ", with YAKt"
	}
	return fmt.Sprintf("%s a new topic that names no replication factor gets %d replicas instead of 1, and needs that much more disk "+
		"space. To keep 1, set %s=1 on the controllers.", condition, factor, key)
}
