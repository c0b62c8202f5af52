package plan

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

func init() { storyCommands["alter-quotas"] = (*story).cmdAlterQuotas }

// alter-quotas [validate-only], then lines "type=name[,type=name] key=value…": sends
// AlterClientQuotas with one entry for each line. The name "default" stands for null and "-" for an
// empty one. The value "none" removes a quota.
func (s *story) cmdAlterQuotas(d *datadriven.TestData) string {
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Version, req.ValidateOnly = 1, d.HasArg("validate-only")
	for _, l := range lines(d) {
		w := strings.Fields(l)
		var e kmsg.AlterClientQuotasRequestEntry
		for _, part := range strings.Split(w[0], ",") {
			kind, name, ok := strings.Cut(part, "=")
			if !ok {
				continue // an entry without an entity
			}
			p := kmsg.AlterClientQuotasRequestEntryEntity{Type: kind, Name: &name}
			switch name {
			case "default":
				p.Name = nil
			case "-":
				name = ""
			}
			e.Entity = append(e.Entity, p)
		}
		for _, text := range w[1:] {
			key, value, _ := strings.Cut(text, "=")
			op := kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: value == "none"}
			if !op.Remove {
				var err error
				if op.Value, err = strconv.ParseFloat(value, 64); err != nil {
					d.Fatalf(s.tb, "%v", err)
				}
			}
			e.Ops = append(e.Ops, op)
		}
		req.Entries = append(req.Entries, e)
	}
	r := request(s, AlterClientQuotas, req)
	var out string
	for _, a := range r.Response.(*kmsg.AlterClientQuotasResponse).Entries {
		var entity []records.QuotaEntity
		for _, part := range a.Entity {
			entity = append(entity, records.QuotaEntity{Type: part.Type, Name: part.Name})
		}
		out += line(entityText(entity), a.ErrorCode, a.ErrorMessage)
	}
	return out + s.result(Result{Records: r.Records})
}

func entityText(entity []records.QuotaEntity) string {
	var parts []string
	for _, p := range entity {
		name := "default"
		if p.Name != nil {
			name = *p.Name
		}
		parts = append(parts, p.Type+"="+name)
	}
	return strings.Join(parts, ",")
}

func quotaText(r *records.ClientQuota) string {
	value := "nothing"
	if !r.Remove {
		value = fmt.Sprint(r.Value)
	}
	return fmt.Sprintf("ClientQuota(%s %s=%s)", entityText(r.Entity), r.Key, value)
}
