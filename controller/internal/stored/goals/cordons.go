package goals

// This file describes cordons (KIP-1066). Like a drain, a cordon keeps new replicas off a broker. But it is a setting of
// that broker, and easily forgotten, so a refusal for lack of brokers has to name it.

import (
	"fmt"
	"strconv"
	"strings"

	"yakt/controller/image"
)

// maxNamedCordons limits the brokers that a message names.
const maxNamedCordons = 10

// CordonAdvice returns a sentence that names the brokers whose log directories are all cordoned, and says how to end
// that. It returns "" if there are none.
func CordonAdvice(img *image.Image) string {
	var ids []string
	for b := range img.Brokers() {
		if b.Cordoned() {
			ids = append(ids, strconv.Itoa(int(b.ID)))
		}
	}
	if len(ids) == 0 {
		return ""
	}

	noun := "broker"
	if len(ids) > 1 {
		noun = "brokers"
	}
	if len(ids) > maxNamedCordons {
		ids = append(ids[:maxNamedCordons], "and others")
	}
	return fmt.Sprintf("All log directories of %s %s are cordoned (closed to new replicas); change cordoned.log.dirs there to open them.",
		noun, strings.Join(ids, ", "))
}
