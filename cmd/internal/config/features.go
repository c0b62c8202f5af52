package config

import (
	"errors"
	"fmt"
	"strings"

	"yakt/records"
)

// useFeatures takes the levels from --feature. The syntax is that of `kafka-storage.sh format`.
func (s *Settings) useFeatures() (problems []error) {
	for _, entry := range s.featureFlags {
		if err := s.addFeature(entry); err != nil {
			problems = append(problems, fmt.Errorf("--feature %q: %w", entry, err))
		}
	}
	return problems
}

func (s *Settings) addFeature(entry string) error {
	name, text, ok := strings.Cut(entry, "=")
	name, text = strings.TrimSpace(name), strings.TrimSpace(text)
	switch _, twice := s.FirstFeatures[name]; {
	case !ok:
		return errors.New("write NAME=LEVEL, such as group.version=0")
	case twice:
		return errors.New("an earlier entry has the same feature; remove one of them")
	case name == records.FeatureMetadataVersion:
		return errors.New("use --metadata-version for this feature")
	case name == records.FeatureKRaftVersion && text == "1":
		return nil
	case name == records.FeatureKRaftVersion:
		return errors.New("YAKt always has level 1; omit the flag")
	}
	var names []string
	for _, f := range records.SupportedFeatures() {
		if names = append(names, f.Name); f.Name != name {
			continue
		}
		level, err := ParseNumber(text, int64(f.Min), int64(f.Max))
		if err != nil {
			return err
		}
		if name == records.FeatureELRVersion && level > 0 && !s.MetadataVersion.HasELR() {
			return errors.New("it needs a later metadata.version; set --metadata-version to 4.0-IV1 or later")
		}
		if s.FirstFeatures == nil {
			s.FirstFeatures = map[string]int16{}
		}
		s.FirstFeatures[name] = int16(level)
		return nil
	}
	return fmt.Errorf("the feature is unknown; Kafka has %s", strings.Join(names, ", "))
}
