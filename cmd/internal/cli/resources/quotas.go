package resources

// This file has `yakt quotas`. Quotas belong to an entity: a user, a client id, a pair of the two, or an IP address.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records"
	"yakt/records/text/printed"
)

const quotasPath = "/v1/quotas"

// quotaKeys has the quotas that Kafka knows.
var quotaKeys = []string{
	"connection_creation_rate", "consumer_byte_rate", "controller_mutation_rate", "producer_byte_rate", "request_percentage",
}

// Quotas has the subcommands of `yakt quotas`.
type Quotas struct {
	List   ListQuotas   `cmd:"" default:"withargs" help:"List the client quotas. This is the default."`
	Set    SetQuotas    `cmd:"" help:"Set quotas of a user, a client id, a pair of the two, or an IP address."`
	Delete DeleteQuotas `cmd:"" help:"Delete some or all quotas of a user, a client id, a pair of the two, or an IP address."`
}

// Entity is the owner of quotas, as flags. It has the fields of api.Entity.
type Entity struct {
	User            *string `xor:"user" placeholder:"NAME" help:"A user, such as alice for the principal User:alice."`
	DefaultUser     bool    `xor:"user" aliases:"user-defaults" help:"Each user without a quota of its own."`
	ClientID        *string `xor:"client" aliases:"client" placeholder:"ID" help:"A client id."`
	DefaultClientID bool    `xor:"client" aliases:"client-defaults" help:"Each client id without a quota of its own."`
	IP              *string `xor:"ip" placeholder:"ADDRESS" help:"An IP address."`
	DefaultIP       bool    `xor:"ip" aliases:"ip-defaults" help:"Each IP address without a quota of its own."`
}

// entityPart is the user, the client id or the IP address of an entity. An entity lacks it if it has no name and is no default.
type entityPart struct {
	name      *string
	isDefault bool
	// inKafka is the part's type. The others are the parameters of the HTTP API for a name and for the default.
	inKafka, byName, asDefault string
}

// parts returns the parts in the order of the list's columns.
func (e Entity) parts() []entityPart {
	return []entityPart{
		{e.User, e.DefaultUser, image.QuotaUser, "user", "defaultUser"},
		{e.ClientID, e.DefaultClientID, image.QuotaClientID, "clientId", "defaultClientId"},
		{e.IP, e.DefaultIP, image.QuotaIP, "ip", "defaultIp"},
	}
}

// query returns the parameters that name the entity.
func (e Entity) query() url.Values {
	parameters := url.Values{}
	for _, part := range e.parts() {
		if part.name != nil {
			parameters.Set(part.byName, *part.name)
		}
		if part.isDefault {
			parameters.Set(part.asDefault, "true")
		}
	}
	return parameters
}

// path returns the path at which the quotas of the entity change.
func (e Entity) path() (string, error) {
	if len(e.query()) == 0 {
		return "", errors.New("no entity is given; add --user, --client-id, --ip, or a default such as --default-user")
	}
	return withQuery(quotasPath, e.query()), nil
}

// inKafka returns the entity as the metadata has it.
func (e Entity) inKafka() (entity risks.QuotaEntity) {
	for _, part := range e.parts() {
		if part.name != nil || part.isDefault {
			entity = append(entity, records.QuotaEntity{Type: part.inKafka, Name: part.name})
		}
	}
	return entity
}

// describe names the entity in a sentence.
func (e Entity) describe() string { return e.inKafka().String() }

func formatQuota(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }

// echoQuota is formatQuota, but repeats a rate of bytes with its unit.
func echoQuota(key string, value float64) string {
	bytes := int64(value)
	if !strings.HasSuffix(key, "_byte_rate") || bytes < 0 || float64(bytes) != value {
		return formatQuota(value)
	}
	return formatQuota(value) + " = " + printed.ExactBytes(bytes) + " per second"
}

// ListQuotas lists the quotas of the entities that have the given parts.
type ListQuotas struct {
	client.Flags
	cli.Format
	Entity
}

// Run implements cli.Command.
func (c *ListQuotas) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	entities, err := readList[api.EntityQuotas](ctx, cluster, quotasPath, "entities", c.query())
	if err != nil {
		return nil, err
	}
	return quotaList{entities}, nil
}

// quotaList is the result of ListQuotas.
type quotaList struct{ list[api.EntityQuotas] }

func (l quotaList) Text(w io.Writer) {
	l.printTable(w, "quotas", "USER\tCLIENT-ID\tIP\tQUOTAS", func(e api.EntityQuotas) []any {
		var cells []any
		for _, part := range Entity(e.Entity).parts() {
			switch {
			case part.isDefault:
				cells = append(cells, "(default)")
			case part.name != nil:
				cells = append(cells, *part.name)
			default:
				cells = append(cells, "")
			}
		}

		var quotas []string
		for _, key := range slices.Sorted(maps.Keys(e.Quotas)) {
			quotas = append(quotas, key+"="+formatQuota(e.Quotas[key]))
		}
		return append(cells, strings.Join(quotas, ","))
	})
}

// SetQuotas sets some quotas of one entity.
type SetQuotas struct {
	client.Flags
	cli.Format
	Consent
	Entity
	Values []string `arg:"" sep:"none" name:"KEY=VALUE" help:"Quotas on each broker: producer_byte_rate and consumer_byte_rate in bytes per second (such as 10MiB), request_percentage, controller_mutation_rate, or connection_creation_rate for an IP address."`
}

// Run implements cli.Command.
func (c *SetQuotas) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	path, err := c.path()
	if err != nil {
		return nil, err
	}
	quotas, err := parseQuotas(c.Values)
	if err != nil {
		return nil, err
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}

	ch := requestChange(ctx, cluster, "PATCH", path, api.PatchQuotasRequest{Quotas: quotas})
	for _, key := range slices.Sorted(maps.Keys(quotas)) {
		ch.actions = append(ch.actions, fmt.Sprintf("set %s of %s to %s", key, c.describe(), echoQuota(key, *quotas[key])))
	}
	return c.carryOut(ch)
}

// parseQuotas returns the values of arguments such as producer_byte_rate=1048576, by key.
func parseQuotas(args []string) (map[string]*float64, error) {
	texts, err := parseKeyValues("quota", cli.Entries(args...), "producer_byte_rate=1048576")
	if err != nil {
		return nil, err
	}
	if len(texts) == 0 {
		return nil, errors.New("no quota is given; add one, such as producer_byte_rate=1048576")
	}

	quotas := map[string]*float64{}
	for key, text := range texts {
		value, err := parseQuota(key, text)
		if err != nil {
			return nil, fmt.Errorf("quota %.60q: %w", key, err)
		}
		quotas[key] = &value
	}
	return quotas, nil
}

// parseQuota reads a number. A rate of bytes may have a unit.
func parseQuota(key, text string) (float64, error) {
	value, err := strconv.ParseFloat(text, 64)
	isDecimal := strings.Trim(text, "0123456789.+-eE") == "" // Go also reads 0x10 and Inf.
	if err == nil && isDecimal {
		return value, nil
	}
	if !slices.Contains(quotaKeys, key) {
		return 0, fmt.Errorf("there is no such quota; use one of %s", strings.Join(quotaKeys, ", "))
	}
	if !strings.HasSuffix(key, "_byte_rate") {
		return 0, fmt.Errorf("it cannot be %.60q; give a number without a unit", text)
	}
	bytes, err := printed.ParseBytes(text)
	return float64(bytes), err
}

// DeleteQuotas deletes quotas of one entity.
type DeleteQuotas struct {
	client.Flags
	cli.Format
	Consent
	Entity
	Keys []string `arg:"" optional:"" sep:"none" name:"KEY" help:"The quotas to delete (default: all quotas of the entity)."`
}

// Run implements cli.Command.
func (c *DeleteQuotas) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	path, err := c.path()
	if err != nil {
		return nil, err
	}
	keys := cli.Entries(c.Keys...)
	if len(keys) == 0 && len(c.Keys) > 0 {
		return nil, errors.New("a key is empty; name a quota, or give no key to delete all quotas of the entity")
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}
	matches, err := readList[api.EntityQuotas](ctx, cluster, quotasPath, "entities", c.query())
	if err != nil {
		return nil, err
	}

	var stored map[string]float64
	for _, e := range matches.fields() { // A user also matches its pairs with client ids.
		if Entity(e.Entity).describe() == c.describe() {
			stored = e.Quotas
		}
	}
	if len(keys) == 0 {
		keys = slices.Sorted(maps.Keys(stored))
	}

	removals := map[string]*float64{}
	ch := requestChange(ctx, cluster, "PATCH", path, api.PatchQuotasRequest{Quotas: removals})
	for _, key := range distinct(keys) {
		value, isSet := stored[key]
		if isSet {
			removals[key] = nil
			ch.actions = append(ch.actions, fmt.Sprintf("delete %s of %s (was %s)", key, c.describe(), echoQuota(key, value)))
		} else if !slices.Contains(quotaKeys, key) { // Like Kafka's, the controller would ignore it.
			return nil, fmt.Errorf("%.60q is not a quota; use one of %s", key, cli.List(quotaKeys))
		}
	}
	return c.carryOut(ch)
}
