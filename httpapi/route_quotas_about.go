package httpapi

// This file has the parameter about of GET /v1/quotas, with which the web page searches. A search by text alone would miss the
// default entities, which limit everybody without a quota of their own.

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"yakt/httpapi/internal/rest"
	"yakt/records"
)

func quotaAboutParameter() param {
	return param{
		name: "about",
		description: "Only entities with this text in a name, and the defaults that can apply to a user, a client id or an IP address " +
			"of this name. It may begin with User:.",
		schema: rest.StringSchema(),
	}
}

// quotaSubject is a user, a client id or an IP address. The zero value selects all entities.
type quotaSubject struct {
	name string
	isIP bool
}

func quotaSubjectOf(text string) quotaSubject {
	text = strings.TrimSpace(text)
	_, err := netip.ParseAddr(text)
	return quotaSubject{name: withoutUserPrefix(text), isIP: err == nil}
}

func (s quotaSubject) selects(entity []records.QuotaEntity) bool {
	text := pageRequest{search: strings.ToLower(s.name)}
	hasText := slices.ContainsFunc(entity, func(part records.QuotaEntity) bool { return text.matches(valueOr(part.Name, "")) })

	e := toEntity(entity)
	if s.isIP {
		return hasText || e.DefaultIP
	}
	isForAnyClient := e.DefaultClientID && e.User == nil
	return hasText || e.DefaultUser || isForAnyClient
}

// notes says what decides among the selected entities.
func (s quotaSubject) notes() []string {
	switch {
	case s.name == "":
		return nil
	case s.isIP:
		return []string{fmt.Sprintf("This includes the default, which applies to %s unless it has its own quota.", rest.Quoted(s.name))}
	}
	return []string{fmt.Sprintf("This includes the defaults that can apply to %s. For each quota, a named user comes first, then the "+
		"default user, and then a client id alone. To see the quotas of a client id, search for it.", rest.Quoted(s.name))}
}
