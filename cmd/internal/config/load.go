package config

// This file has the order in which the settings are put together: the defaults, the properties, the flags, and then what
// follows from them. A step goes on after a mistake, so that the operator sees all problems at once. The lists of
// problems may have nil elements, which errors.Join drops.

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"yakt/cmd/internal/config/source"
	"yakt/raftlog/migrate"
)

// Load returns the settings with which a node starts, from flags, properties and defaults. It reports all problems at
// once, and returns what it could read even then. It opens no key store; package security does.
func Load(flags Flags) (Settings, error) {
	s, err := LoadRunning(flags)
	if err == nil { // After another mistake, a list may be empty only because it could not be read.
		s.addLenient(s.checkControllerLists())
	}
	s.addLenient(s.checkEmptySecurity())
	for _, v := range s.Values.All {
		s.addLenient(s.checkTyping(v))
	}
	s.addLenient(s.checkEmptyDataDir(flags))
	s.addLenient(s.Values.list.CheckFiles(s.Ignored))
	err = errors.Join(s.checkDirPaths(), err)
	if flags.configIsEmpty && !flags.HasProperties() {
		s.addLenient(errors.New("--config is empty; name the properties file, or omit the flag"))
	}

	if s.TakeOver && s.Beside != nil {
		err = errors.Join(s.checkBeside(), err)
	}

	if flag := s.DummyFlag(); flag != "" && s.TakeOver {
		err = errors.Join(err, fmt.Errorf("%s is only for tests, and cannot be combined with --take-over; remove one of them", flag))
	}

	// A release of YAKt has accepted these mistakes. They must not keep a node with data from starting after an upgrade.
	for _, problem := range s.inputs.lenientProblems {
		problem = s.Mask(s.withOrigin(problem, ""))
		// Package source warns of some of them itself, for the files of clients.
		s.Values.Warnings = slices.DeleteFunc(s.Values.Warnings, func(warning string) bool { return warning == problem.Error() })
		if migrate.BelongsToYakt(s.DataDir) {
			s.Values.Warnings = append(s.Values.Warnings, problem.Error())
		} else {
			err = errors.Join(err, problem)
		}
	}
	return s, err
}

// LoadRunning is Load for a command that only talks to the node with these settings. It leaves out the checks of a node
// beside a broker, and the mistakes that stop only a new node.
func LoadRunning(flags Flags) (Settings, error) {
	s, problems := read(flags)
	problems = append(problems, s.useFeatures()...)

	// The first users only count in a new cluster, so a mistake in them must not stop a node with data.
	s.inputs.lenientProblems = append(s.inputs.lenientProblems, s.useFirstUsers()...)

	// After a mistake in the listeners, their addresses may be mere defaults, and errors about those would mislead.
	if !s.inputs.badListeners {
		s.deriveAdvertised()
		problems = append(problems, s.checkListeners()...)
		problems = append(problems, s.useQuorum()...)
	}
	return s, s.Mask(errors.Join(problems...))
}

// addLenient records a mistake that stops only a node without data. It ignores nil.
func (s *Settings) addLenient(problem error) {
	if problem != nil {
		s.inputs.lenientProblems = append(s.inputs.lenientProblems, problem)
	}
}

// LoadListener is Load for a program that only takes the first listener of a file, and opens it at another address.
func LoadListener(flags Flags, addr string) (Settings, error) {
	s, problems := read(flags)
	s.Addr = addr
	s.OtherListeners = nil
	return s, s.Mask(errors.Join(problems...))
}

// read applies the properties and then the flags to the defaults, and checks the keys. It asks no DNS.
func read(flags Flags) (Settings, []error) {
	s := defaults()
	input, inImage := flags.sourceInput()
	properties, readErr := source.Read(input)
	s.Values = NewValues(properties)

	// Each of these steps overrides the ones before it.
	var problems []error
	if flags.HasProperties() {
		problems = s.useValues(flags, input.File)
	}
	if inImage {
		s.useImageDefaults()
	}
	problems = append(problems, s.useApacheDir(flags))
	problems = append(problems, s.useFlags(flags)...)
	s.derive()

	if inImage {
		if err := checkImageProperties(s.Properties); err != nil {
			// The properties are those of another program. All other errors follow from that, and would hide the advice.
			s.inputs.badListeners = true
			return s, []error{err}
		}
	}

	if bool(flags.Environment) && s.ClusterID == "" {
		problems = append(problems, s.useClusterIDVariable(properties.Variable("CLUSTER_ID")))
	}

	fileWasRead := input.File != "" && readErr == nil
	if fileWasRead && len(s.Properties) == 0 {
		problems = append(problems, s.refuseOrWarnOfEmptyFile(input.File))
	}

	// These steps come after the flags, which can change the name of the first listener, and so the keys that apply.
	problems = append(problems, s.useProtocols())
	for _, err := range s.classifyKeys() {
		problems = append(problems, s.withOrigin(err, input.File))
	}

	// A reference to a config provider only has to resolve in a key with an effect, so this needs Ignored.
	sourceProblems := []error{readErr, properties.Check(s.Ignored)}
	return s, append(sourceProblems, problems...)
}

// sourceInput returns the places to read properties from, and whether the defaults of YAKt's container image apply.
func (f Flags) sourceInput() (input source.Input, inImage bool) {
	input = source.Input{
		File:      f.Config,
		Environ:   f.Environ,
		Variables: bool(f.Environment),
		Overrides: f.Override,
	}
	if input.Environ == nil {
		input.Environ = os.Environ()
	}

	inImage = bool(f.Environment) && InImage(input.Environ)
	if inImage && input.File == "" {
		input.File = mountedFile()
	}

	// Package source needs this flag before the others are applied, to know which listeners the node has.
	for row, text := range f.given(new(Settings)) {
		if row.flagName() == "listener-name" {
			input.Listener = text
		}
	}
	return input, inImage
}

// useValues takes the properties from Values and applies them. file is the properties file to name in errors, or "".
func (s *Settings) useValues(flags Flags, file string) (problems []error) {
	s.Properties = s.Values.Properties()
	s.SecretProperties = s.Values.secretKeys()
	if bool(flags.TakeOver) || flags.BrokersToo {
		s.leaveOutBroker()
	}

	for _, err := range s.useProperties() {
		problems = append(problems, s.withOrigin(err, file))
	}
	s.moveQuorumToBeside()
	return problems
}

// useFlags applies the flags of the table, and records which of them are given.
func (s *Settings) useFlags(flags Flags) (problems []error) {
	for row, text := range flags.given(s) {
		name := row.flagName()
		s.inputs.givenFlags[name] = true
		if err := row.Value.set(text); err != nil {
			problems = append(problems, fmt.Errorf("--%s: %w", name, err))
		}
	}

	s.inputs.healthProbesOnly = bool(flags.HealthProbesOnly)
	s.MetadataVersionSet = s.inputs.givenFlags["metadata-version"]
	return problems
}

// refuseOrWarnOfEmptyFile handles a file without properties, such as a failed template leaves. It returns an error if a
// new cluster would then start from the defaults, open to everybody. Otherwise it adds a warning.
func (s *Settings) refuseOrWarnOfEmptyFile(file string) error {
	problem := file + " has no properties; write the controller's settings into it, or omit the file"

	configuredByFlags := s.inputs.peersFlag != nil || s.inputs.givenFlags["addr"]
	if s.hasNewDataDir() && !configuredByFlags {
		return errors.New(problem)
	}
	s.Values.Warnings = append(s.Values.Warnings, problem)
	return nil
}

// withOrigin takes an error of the form "KEY: problem", and puts the place that sets the key before it, such as a line
// of a file. If the key is set nowhere, it names the file instead, unless that is "".
func (s *Settings) withOrigin(err error, file string) error {
	place := file
	key, _, _ := strings.Cut(err.Error(), ": ")
	if origin, ok := s.Values.Origin(key); ok {
		place = origin.String()
	}

	if place == "" {
		return err
	}
	return fmt.Errorf("%s: %w", place, err)
}

// Mask replaces the secrets from config providers in an error about these settings.
func (s *Settings) Mask(err error) error { return s.Values.Mask(err) }
