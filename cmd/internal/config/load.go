package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/config/source"
	"yakt/raftlog/migrate"
)

// Sources are the flags that add properties to those of --config.
type Sources struct {
	Environment onOff    `env:"YAKT_ENVIRONMENT" help:"Read KAFKA_* and CLUSTER_ID as the apache/kafka image does."`
	Override    []string `sep:"none" placeholder:"KEY=VALUE" help:"Set a property, over the file and the variables."`

	Environ []string `kong:"-"` // nil: the variables of this process
}

// onOff is a boolean flag whose variable may be empty, which is how a container unsets it.
type onOff bool

// Decode implements kong.MapperValue.
func (o *onOff) Decode(ctx *kong.DecodeContext) error {
	text := "true"
	if ctx.Scan.Peek().Type == kong.FlagValueToken {
		text = cmp.Or(fmt.Sprint(ctx.Scan.Pop().Value), "false")
	}
	on, err := strconv.ParseBool(text)
	if *o = onOff(on); err != nil {
		return fmt.Errorf("%q is not a boolean; use true or false", text)
	}
	return nil
}

// HasProperties reports whether there is any place to read properties from.
func (f Flags) HasProperties() bool {
	return f.Config != "" || bool(f.Environment) || len(f.Override) > 0
}

// Load merges flags, properties and defaults. It reports all problems at once. It opens no key
// store; package security does.
func Load(f Flags) (Settings, error) {
	s, err := LoadRunning(f)
	if s.TakeOver && s.Beside != nil {
		err = errors.Join(s.checkBeside(), err)
	}
	for _, problem := range s.lenientProblems {
		if problem = s.Mask(s.withOrigin(problem, "")); migrate.BelongsToYakt(s.DataDir) {
			s.Values.Warnings = append(s.Values.Warnings, problem.Error())
		} else {
			err = errors.Join(err, problem)
		}
	}
	return s, err
}

// LoadRunning is Load for a command that only talks to the node with these settings.
func LoadRunning(f Flags) (Settings, error) {
	s, problems := read(f)
	problems = append(problems, s.useFeatures()...)
	problems = append(problems, s.useFirstUsers()...)
	if !s.badListeners {
		s.findAdvertised()
		problems = append(problems, s.checkListeners()...)
		problems = append(problems, s.useQuorum()...)
	}
	return s, s.Mask(errors.Join(problems...))
}

// LoadListener is Load for a program that only takes the first listener of a file, at another
// address.
func LoadListener(f Flags, addr string) (Settings, error) {
	s, problems := read(f)
	s.Addr, s.OtherListeners = addr, nil
	return s, s.Mask(errors.Join(problems...))
}

// read applies the properties and then the flags.
func read(f Flags) (s Settings, problems []error) {
	s = defaults()
	in := source.Input{File: f.Config, Environ: f.Environ, Variables: bool(f.Environment), Overrides: f.Override}
	if in.Environ == nil {
		in.Environ = os.Environ()
	}
	image := bool(f.Environment) && InImage(in.Environ)
	if image && in.File == "" {
		in.File = mountedFile()
	}
	for row, text := range f.given(new(Settings)) {
		if _, name, _ := row.flag(); name == "listener-name" {
			in.Listener = text
		}
	}
	list, unreadable := source.Read(in)
	s.Values = NewValues(list)
	if f.HasProperties() {
		s.Properties, s.SecretProperties = s.Values.Properties(), s.Values.secretKeys()
		if bool(f.TakeOver) || f.BrokersToo {
			s.leaveOutBroker()
		}
		for _, err := range s.useProperties() {
			problems = append(problems, s.withOrigin(err, in.File))
		}
		s.moveQuorumToBeside()
		if other := s.Values.InUTF8()[TokenKey]; other != string(s.TokenKey) {
			s.OtherTokenKey = []byte(other)
		}
	}
	if image {
		s.useImageDefaults()
	}
	problems = append(problems, s.useApacheDir(f))
	for row, text := range f.given(&s) {
		_, name, _ := row.flag()
		if err := row.Value.set(text); err != nil {
			problems = append(problems, fmt.Errorf("--%s: %w", name, err))
		}
		s.givenFlags[name] = true
	}
	s.MetadataVersionSet = s.givenFlags["metadata-version"]
	s.derive()
	if err := checkImageProperties(s.Properties); image && err != nil {
		s.badListeners = true
		return s, []error{err} // the other errors follow from this one
	}
	if bool(f.Environment) && s.ClusterID == "" {
		problems = append(problems, s.useImageClusterID(cmp.Or(list.Variable("CLUSTER_ID"), s.Properties[bitnamiClusterID])))
	}
	if in.File != "" && unreadable == nil && len(s.Properties) == 0 {
		problems = append(problems, s.checkEmptyFile(in.File))
	}
	// A flag can change the name of the first listener, and with it the keys that apply.
	problems = append(problems, s.useProtocols())
	for _, err := range s.checkKeys() {
		problems = append(problems, s.withOrigin(err, in.File))
	}
	return s, append([]error{unreadable, list.Check(s.Ignored)}, problems...)
}

// checkEmptyFile refuses a file without properties if a new cluster would start from the defaults,
// open to everybody. A template that has failed leaves such a file.
func (s *Settings) checkEmptyFile(file string) error {
	problem := file + " has no properties; write the controller's settings into it, or omit the file"
	if s.hasNewDataDir() && s.peersFlag == nil && !s.givenFlags["addr"] {
		return errors.New(problem)
	}
	s.Values.Warnings = append(s.Values.Warnings, problem)
	return nil
}

// withOrigin names the place of the key that an error begins with, or else the file.
func (s *Settings) withOrigin(err error, file string) error {
	key, _, _ := strings.Cut(err.Error(), ": ")
	if origin, ok := s.Values.Origin(key); ok {
		file = origin.String()
	}
	if file == "" {
		return err
	}
	return fmt.Errorf("%s: %w", file, err)
}

// imageClusterID is what the apache/kafka image takes without CLUSTER_ID, for brokers too.
const imageClusterID = "5L6g3nShT-eMCtK--X86sw"

// useImageClusterID applies the variable CLUSTER_ID. Its default is only for a new directory, and
// not for one that joins with -e or takes over.
func (s *Settings) useImageClusterID(id string) (err error) {
	if s.hasNewDataDir() && s.peersFlag == nil && !s.TakeOver {
		id = cmp.Or(id, imageClusterID)
	}
	if s.ClusterID, err = parseClusterID(id); err != nil {
		return fmt.Errorf("CLUSTER_ID: %w", err)
	}
	return nil
}

// Mask replaces the secrets from config providers in an error about these settings.
func (s *Settings) Mask(err error) error { return s.Values.Mask(err) }
