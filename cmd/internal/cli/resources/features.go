package resources

// This file has `yakt features`. A feature, such as metadata.version, has one level for the whole cluster.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/records"
)

const featuresPath = "/v1/features"

// Features has the subcommands of `yakt features`.
type Features struct {
	List ListFeatures `cmd:"" default:"withargs" help:"List the feature levels, such as metadata.version. This is the default."`
	Set  SetFeatures  `cmd:"" help:"Raise or lower feature levels."`
}

// readFeatures returns all features. They fit on one page, so the route has no parameters for paging.
func readFeatures(ctx context.Context, cluster *client.Client) (list[api.FeatureLevel], error) {
	var page struct{ Features []object[api.FeatureLevel] }
	err := read(ctx, cluster, featuresPath, &page)
	return list[api.FeatureLevel]{name: "features", entries: page.Features, servers: cluster.Servers}, err
}

// ListFeatures lists the features with their levels.
type ListFeatures struct {
	client.Flags
	cli.Format
}

// Run implements cli.Command.
func (c *ListFeatures) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	features, err := readFeatures(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return featureList{features}, nil
}

// featureList is the result of ListFeatures.
type featureList struct{ list[api.FeatureLevel] }

func (l featureList) Text(w io.Writer) {
	l.printTable(w, "features", "FEATURE\tLEVEL\tRELEASE\tMIN\tMAX", func(f api.FeatureLevel) []any {
		return []any{f.Name, f.Level, f.Release, f.MinLevel, f.MaxLevel}
	})
}

// SetFeatures changes the levels of some features, all or none.
type SetFeatures struct {
	client.Flags
	cli.Format
	Consent
	Levels         []string `arg:"" optional:"" sep:"none" name:"FEATURE=LEVEL" help:"Levels, such as group.version=1 or metadata.version=4.3-IV0. Level 0 turns a feature off."`
	ReleaseVersion *string  `placeholder:"RELEASE" help:"Raise all other features to their defaults in a Kafka release, such as 4.4."`
	Downgrade      bool     `help:"Allow lower levels. A downgrade that would delete metadata is always refused."`
}

// Run implements cli.Command.
func (c *SetFeatures) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	given, err := parseLevels(c.Levels)
	if err != nil {
		return nil, err
	}
	if len(given) == 0 && c.ReleaseVersion == nil {
		return nil, errors.New("no level is given; add one, such as group.version=1, or --release-version")
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}
	features, err := readFeatures(ctx, cluster)
	if err != nil {
		return nil, err
	}

	present := map[string]int16{}
	for _, f := range features.fields() {
		present[f.Name] = f.Level
	}
	wanted, err := c.levelsOfRelease(present)
	if err != nil {
		return nil, err
	}
	maps.Copy(wanted, given)

	// Only the shown changes are sent. A downgrade is allowed only if one is shown, in case a level has risen meanwhile.
	changed := api.RequestedLevels{}
	body := &api.PatchFeaturesRequest{Features: changed}
	ch := requestChange(ctx, cluster, "PATCH", featuresPath, body)
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		from, isKnown := present[name]
		to := wanted[name]
		verb := "raise"
		switch {
		case !isKnown:
			return nil, fmt.Errorf("there is no feature %.60q; see `yakt features list`", name)
		case to == from:
			continue
		case to < from && !c.Downgrade:
			return nil, fmt.Errorf("%s is %s, so %s is a downgrade; add --downgrade", name, levelText(name, from), levelText(name, to))
		case to < from:
			body.AllowDowngrade = new(true)
			verb = "lower"
		}

		changed[name] = to
		ch.actions = append(ch.actions, fmt.Sprintf("%s %s from %s to %s", verb, name, levelText(name, from), levelText(name, to)))
	}
	if len(changed) == 0 {
		return newOutcome(nil, nil), nil
	}
	return c.carryOut(ch)
}

// levelsOfRelease returns the levels that --release-version asks for. Without --downgrade, a feature that is above its
// default stays there.
func (c *SetFeatures) levelsOfRelease(present map[string]int16) (map[string]int16, error) {
	levels := map[string]int16{}
	if c.ReleaseVersion == nil {
		return levels, nil
	}
	release, err := parseRelease(*c.ReleaseVersion)
	if err != nil {
		return nil, err
	}

	for name := range present {
		levels[name] = 0
	}
	delete(levels, records.FeatureKRaftVersion) // It cannot change.
	for _, f := range records.FeatureDefaults(release) {
		levels[f.Name] = f.Level
	}
	maps.DeleteFunc(levels, func(name string, level int16) bool {
		return !c.Downgrade && level < present[name] && name != records.FeatureMetadataVersion
	})
	return levels, nil
}

// parseLevels returns the levels in arguments such as group.version=1, by feature.
func parseLevels(args []string) (map[string]int16, error) {
	texts, err := parseKeyValues("feature", cli.Entries(args...), "group.version=1")
	if err != nil {
		return nil, err
	}

	levels := map[string]int16{}
	for name, text := range texts {
		if name == records.FeatureMetadataVersion {
			release, err := parseRelease(text)
			if err != nil {
				return nil, err
			}
			levels[name] = int16(release)
			continue
		}
		level, err := cli.Decimal(text, 16)
		if err != nil || level < 0 {
			return nil, fmt.Errorf("%.60q cannot be %.60q; give a level such as 1, or 0 to turn it off", name, text)
		}
		levels[name] = int16(level)
	}
	return levels, nil
}

// parseRelease returns the metadata.version for a release, a name or a level.
func parseRelease(text string) (records.MetadataVersion, error) {
	release, err := records.ParseMetadataVersion(text)
	if err != nil {
		return 0, fmt.Errorf("%.60q is not a known metadata.version; give a release such as 4.3, or a name from %v to %v",
			text, records.MinMetadataVersion, records.LatestMetadataVersion)
	}
	return release, nil
}

// levelText returns a level as people know it.
func levelText(feature string, level int16) string {
	if feature == records.FeatureMetadataVersion {
		return records.MetadataVersion(level).String()
	}
	return fmt.Sprint(level)
}
