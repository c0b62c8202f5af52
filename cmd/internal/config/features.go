package config

// This file reads the flag --feature NAME=LEVEL, which chooses the level of a feature (KIP-584) for a new cluster. YAKt
// has no step that formats a directory, so the flag has the syntax of that of `kafka-storage.sh format`.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"yakt/records"
)

// useFeatures fills FirstFeatures from the flags, and returns an error for each entry that it refuses.
func (s *Settings) useFeatures() (problems []error) {
	for _, entry := range s.inputs.featureFlags {
		if err := s.addFeature(entry); err != nil {
			problems = append(problems, fmt.Errorf("--feature %q: %w", entry, err))
		}
	}
	return problems
}

// addFeature checks one NAME=LEVEL, and adds it to FirstFeatures.
func (s *Settings) addFeature(entry string) error {
	name, levelText, hasLevel := strings.Cut(entry, "=")
	if !hasLevel {
		return errors.New("write NAME=LEVEL, such as group.version=0")
	}
	name = strings.TrimSpace(name)
	levelText = strings.TrimSpace(levelText)

	if _, repeated := s.FirstFeatures[name]; repeated {
		return errors.New("an earlier entry has the same feature; remove one of them")
	}

	switch name {
	case records.FeatureMetadataVersion:
		return errors.New("use --metadata-version for this feature")
	case records.FeatureKRaftVersion:
		if levelText != "1" {
			return errors.New("YAKt always uses kraft.version=1; omit the flag")
		}
		return nil
	}

	level, err := parseFeatureLevel(name, levelText)
	if err != nil {
		return err
	}
	turnsOnELR := name == records.FeatureELRVersion && level > 0
	if turnsOnELR && !s.MetadataVersion.HasELR() {
		return errors.New("this feature needs a later metadata.version; set --metadata-version to 4.0-IV1 or later")
	}

	if s.FirstFeatures == nil {
		s.FirstFeatures = map[string]int16{}
	}
	s.FirstFeatures[name] = level
	return nil
}

// startsWithELR reports whether a new cluster with these settings has eligible leader replicas.
func (s *Settings) startsWithELR() bool {
	if level, isGiven := s.FirstFeatures[records.FeatureELRVersion]; isGiven {
		return level > 0
	}
	isELR := func(f *records.FeatureLevel) bool { return f.Name == records.FeatureELRVersion && f.Level > 0 }
	return slices.ContainsFunc(records.FeatureDefaults(s.MetadataVersion), isELR)
}

// parseFeatureLevel reads a level of a feature. It refuses an unknown feature, and a level that YAKt does not support.
func parseFeatureLevel(name, levelText string) (int16, error) {
	var knownNames []string
	for _, feature := range records.SupportedFeatures() {
		if feature.Name == name {
			level, err := ParseNumber(levelText, int64(feature.Min), int64(feature.Max))
			return int16(level), err
		}
		knownNames = append(knownNames, feature.Name)
	}
	return 0, fmt.Errorf("the feature is unknown; Kafka has %s", strings.Join(knownNames, ", "))
}
