package risks

// This file names ACLs and their parts in sentences.

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// DescribeACL names an ACL as the risks do, such as: ALLOW User:alice READ on the topic "orders".
func DescribeACL(acl *records.AccessControlEntry) string {
	text := fmt.Sprintf("%v %.1000s %s on %s",
		kmsg.ACLPermissionType(acl.PermissionType), acl.Principal, nameOrNumber(access.Operation(acl.Operation)), resourcesOf(acl))
	if acl.Host != aclWildcard {
		text += fmt.Sprintf(" from %.1000s", acl.Host)
	}
	return text
}

func principalOf(acl *records.AccessControlEntry) string {
	if acl.Principal == anyPrincipal {
		return "everybody (" + anyPrincipal + ")"
	}
	return fmt.Sprintf("%.1000s", acl.Principal)
}

func resourcesOf(acl *records.AccessControlEntry) string {
	noun := strings.ToLower(strings.ReplaceAll(nameOrNumber(access.ResourceType(acl.ResourceType)), "_", " "))
	switch {
	case isOnCluster(acl):
		return "the cluster"
	case acl.PatternType == image.ACLPrefixed:
		return fmt.Sprintf("the %ss with the prefix %.1000q", noun, acl.ResourceName)
	case acl.ResourceName == aclWildcard:
		return "all " + noun + "s"
	}
	return fmt.Sprintf("the %s %.1000q", noun, acl.ResourceName)
}

// nameOrNumber names an operation or a type of resources. A later Kafka may have stored an unknown one.
func nameOrNumber[E interface {
	~int8
	Valid() bool
	String() string
}](value E) string {
	if !value.Valid() {
		return strconv.Itoa(int(value))
	}
	return value.String()
}
