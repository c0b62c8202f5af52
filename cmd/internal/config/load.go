package config

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/magiconair/properties"
)

// Load merges flags, properties file and defaults. It reports all problems at once. It opens no
// key store; package security does.
func Load(f Flags) (Settings, error) {
	s, problems := read(f)
	problems = append(problems, s.checkListeners()...)
	problems = append(problems, s.useFirstUsers()...)
	problems = append(problems, s.useQuorum()...)
	return s, errors.Join(problems...)
}

// LoadListener is Load for a program that only takes the first listener of a file, at another
// address.
func LoadListener(f Flags, addr string) (Settings, error) {
	s, problems := read(f)
	s.Addr, s.Others = addr, nil
	return s, errors.Join(problems...)
}

// read applies the file and then the flags.
func read(f Flags) (s Settings, problems []error) {
	s = defaults()
	if f.Config != "" {
		var err error
		if s.Properties, err = ReadProperties(f.Config); err != nil {
			problems = append(problems, fmt.Errorf("--config %s: %w", f.Config, err))
		}
		for _, err := range s.useProperties() {
			problems = append(problems, fmt.Errorf("%s: %w", f.Config, err))
		}
	}
	for row, text := range f.given(&s) {
		_, name, _ := row.flag()
		if err := row.Value.set(text); err != nil {
			problems = append(problems, fmt.Errorf("--%s: %w", name, err))
		}
		s.MetadataVersionSet = s.MetadataVersionSet || name == "metadata-version"
	}
	s.derive()
	// A flag can change the name of the first listener, and with it the keys that apply.
	return s, append(problems, s.useProtocols())
}

// ReadProperties returns the keys of a properties file with their trimmed values.
func ReadProperties(file string) (map[string]string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	// Apache does not expand ${…} in the file either.
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	parsed, err := loader.LoadBytes(content)
	if err != nil {
		return nil, err
	}
	read := parsed.Map()
	for key, value := range read {
		read[key] = strings.TrimSpace(value)
	}
	return read, nil
}
