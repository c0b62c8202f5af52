package config

// What the cluster stores wins over a node's settings: dynamic configs, the levels of features, users and the voters. An
// operator who edits such a setting sees no error and no effect. This file finds them, for the health checks.

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// An Override is a setting without effect, because the cluster stores something else.
type Override struct {
	// Setting is the key or the flag.
	Setting string
	// Given is the value in the node's settings, and Stored the one that applies.
	Given, Stored string
	// Command changes what the cluster stores. It lacks the arguments that connect to the cluster, and may be empty.
	Command string
}

// Overridden returns the settings that the operator has given, and for which the metadata has another value. It compares
// no secrets.
func (s *Settings) Overridden(img *image.Image) []Override {
	if img.MetadataVersion() == 0 {
		return nil // The cluster has not stored its first records yet.
	}

	all := slices.Concat(s.storedDefaults(img), s.storedLimits(img), s.storedFirstStart(img), s.storedVoters(img))
	return slices.DeleteFunc(all, func(o Override) bool { return o.Given == o.Stored || swallowedSecret.MatchString(o.Given) })
}

// storedDefaults compares the keys from which topics and groups inherit with the dynamic configs. These may use another
// synonym than the file, as log.retention.ms for log.retention.hours.
func (s *Settings) storedDefaults(img *image.Image) (all []Override) {
	layers := s.layers(img)
	onlyFile := configs.Layers{Static: layers.Static, Secret: layers.Secret}

	for _, def := range inheritingConfigs() {
		inFile := slices.IndexFunc(def.Synonyms, func(synonym configs.Synonym) bool { return s.Properties[synonym.Name] != "" })
		given := def.Effective(onlyFile).Value
		stored := def.Effective(layers).Value
		if inFile < 0 || given == nil || stored == nil {
			continue
		}

		dynamicKey := def.Synonyms[0].Name
		override := dynamicOverride(layers, dynamicKey, *given, *stored)
		if inFile > 0 {
			override.Setting = fmt.Sprintf("%s (as %s)", def.Synonyms[inFile].Name, dynamicKey)
		}
		all = append(all, override)
	}
	return all
}

// storedLimits compares the limits of connections with the dynamic configs.
func (s *Settings) storedLimits(img *image.Image) (all []Override) {
	layers := s.layers(img)
	applied := DynamicOf(img, s.NodeID, nil, s.Properties).Applied
	for _, key := range slices.Sorted(maps.Keys(applied)) {
		_, isTopicDefault := configs.Topic(key)
		if s.Properties[key] != "" && !s.SecretProperties[key] && !isTopicDefault {
			all = append(all, dynamicOverride(layers, key, s.Properties[key], applied[key]))
		}
	}
	return all
}

// dynamicOverride describes a key of the file that a dynamic config overrides.
func dynamicOverride(layers configs.Layers, key, given, stored string) Override {
	override := DefaultOverride(key, given, stored)
	if _, forThisNode := layers.Node[key]; forThisNode {
		override.Command = "" // A new default would not apply to this node.
	}
	return override
}

// DefaultOverride describes a key in the file of any node that the stored default for all brokers overrides.
func DefaultOverride(key, given, stored string) Override {
	override := Override{Setting: key, Given: canonical(key, given), Stored: canonical(key, stored)}
	if override.givenIsSafer() {
		override.Command = "yakt brokers alter --all --set " + key + "=" + override.Given + " --yes"
	}
	return override
}

// givenIsSafer reports whether the file's value protects records better than the stored one. Only then is a command
// offered. A file often has leftovers, and storing its shorter retention would delete records of all topics.
func (o Override) givenIsSafer() bool {
	switch o.Setting {
	case configs.MinISR:
		given, _ := strconv.Atoi(o.Given)
		stored, _ := strconv.Atoi(o.Stored)
		return given > stored
	case "unclean.leader.election.enable":
		return o.Given == "false"
	}
	return false
}

// storedFirstStart compares the flags that only count when a cluster starts for the first time.
func (s *Settings) storedFirstStart(img *image.Image) (all []Override) {
	// There the flags repeat how the directory was once formatted, and are nothing that the operator maintains.
	if s.ByKafkaScripts {
		return nil
	}

	if s.MetadataVersionSet {
		override := Override{Setting: "--metadata-version", Given: s.MetadataVersion.String(), Stored: img.MetadataVersion().String()}
		isUpgrade := s.MetadataVersion > img.MetadataVersion() // After an upgrade it is the flag that should change.
		if isUpgrade && canRaise(img, records.FeatureMetadataVersion, int16(s.MetadataVersion)) {
			override.Command = fmt.Sprintf("yakt features set --release-version %s --yes", override.Given)
		}
		all = append(all, override)
	}

	for _, name := range slices.Sorted(maps.Keys(s.FirstFeatures)) {
		given := s.FirstFeatures[name]
		stored := img.FeatureLevel(name)
		override := Override{Setting: "--feature " + name, Given: strconv.Itoa(int(given)), Stored: strconv.Itoa(int(stored))}
		if given > stored && canRaise(img, name, given) {
			override.Command = fmt.Sprintf("yakt features set %s=%d", name, given)
		}
		all = append(all, override)
	}

	for _, user := range s.inputs.firstUsers {
		if _, exists := img.ScramCredential(user.name, user.mechanism.id); !exists {
			all = append(all, Override{Setting: "--add-scram", Given: "a credential of " + user.name, Stored: "none"})
		}
	}
	return all
}

// canRaise reports whether the controller would raise a feature to a level. An older broker or metadata.version can prevent that.
func canRaise(img *image.Image, feature string, level int16) bool {
	const upgrade = 1
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: feature, MaxVersionLevel: level, UpgradeType: upgrade}}
	return plan.UpdateFeatures(&plan.View{Image: img, Settings: new(plan.Settings)}, req).Refusal == nil
}

// storedVoters compares the ids in controller.quorum.voters with those of the quorum. One address can have several names,
// so addresses are not compared.
func (s *Settings) storedVoters(img *image.Image) []Override {
	const key = "controller.quorum.voters"
	keyApplies := len(s.inputs.listedVoters) > 0 && s.inputs.peersFlag == nil
	if !keyApplies || s.SecretProperties[key] || img.Voters() == nil {
		return nil
	}

	var listed, stored []int32
	for _, voter := range s.inputs.listedVoters {
		listed = append(listed, voter.NodeID)
	}
	for _, voter := range img.Voters().Voters {
		stored = append(stored, voter.ID)
	}
	slices.Sort(listed)
	slices.Sort(stored)
	return []Override{{Setting: key, Given: fmt.Sprint("the ids ", listed), Stored: fmt.Sprint("the ids ", stored)}}
}
