package guarantee

// This file spares a scan of all topics most checks of a permission. They would add a third to the cost of a report.

import (
	"cmp"
	"slices"

	"yakt/controller/access"
	"yakt/controller/image"
)

// aclPatterns has the names and the prefixes for which there are ACLs on topics.
type aclPatterns struct {
	names, prefixes map[string]bool
	// prefixLengths has each length of a prefix once, the longest first.
	prefixLengths []int
}

func patternsOf(img *image.Image) *aclPatterns {
	p := &aclPatterns{names: map[string]bool{}, prefixes: map[string]bool{}}
	for acl := range img.ACLs() {
		switch {
		case access.ResourceType(acl.ResourceType) != access.Topic("").Type:
		case acl.PatternType == image.ACLPrefixed:
			p.prefixes[acl.ResourceName] = true
			p.prefixLengths = append(p.prefixLengths, len(acl.ResourceName))
		default:
			p.names[acl.ResourceName] = true
		}
	}
	slices.SortFunc(p.prefixLengths, func(a, b int) int { return cmp.Compare(b, a) })
	p.prefixLengths = slices.Compact(p.prefixLengths)
	return p
}

// longestPrefix returns the longest prefix with an ACL that matches a topic, or "". Any other that matches is a part of it.
func (p *aclPatterns) longestPrefix(topic string) string {
	for _, length := range p.prefixLengths {
		if length <= len(topic) && p.prefixes[topic[:length]] {
			return topic[:length]
		}
	}
	return ""
}

// OncePerACLPattern returns a quicker form of a function that checks permissions on a topic by the ACLs of an image. It calls
// that once for all topics that the same ACLs match. Only one goroutine may use the result.
func OncePerACLPattern[Result any](img *image.Image, check func(topic string) Result) func(topic string) Result {
	var patterns *aclPatterns
	byPrefix := map[string]Result{}
	return func(topic string) Result {
		if patterns == nil {
			patterns = patternsOf(img)
		}
		if patterns.names[topic] {
			return check(topic)
		}

		prefix := patterns.longestPrefix(topic)
		result, isKnown := byPrefix[prefix]
		if !isKnown {
			result = check(topic)
			byPrefix[prefix] = result
		}
		return result
	}
}
