package config

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/records/properties"
	"yakt/wire/sasl"
)

// firstUser is an entry of --add-scram. The syntax is that of `kafka-storage.sh format`.
type firstUser struct {
	name           string
	mechanism      scramMechanism
	password       string // empty: the entry has a salted password
	saltedPassword []byte
	credential     *records.UserScramCredential // for the first records of a new cluster
}

type scramMechanism struct {
	id      int8
	newHash func() hash.Hash
}

var scramMechanisms = map[string]scramMechanism{
	"SCRAM-SHA-256": {image.ScramSHA256, sha256.New},
	"SCRAM-SHA-512": {image.ScramSHA512, sha512.New},
}

// maxFirstUserBytes limits the credentials of --add-scram, because one batch must hold all of them.
// It is enough for 1000 users.
const maxFirstUserBytes = 256 << 10

// useFirstUsers takes the users from --add-scram. An error never repeats an entry, because any part
// of it can belong to a password.
func (s *Settings) useFirstUsers() []error {
	var problems []error
	add := func(text, source string, position int) {
		if err := s.addFirstUser(text); err != nil {
			problems = append(problems, fmt.Errorf("--add-scram, %s %d: %w", source, position, err))
		}
	}
	for i, flag := range s.addScramFlags {
		file, ok := strings.CutPrefix(flag, "@")
		if !ok {
			add(flag, "entry", i+1)
			continue
		}
		text, err := properties.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			s.MissingUsers = fmt.Errorf("--add-scram: %w; create the file, or omit the flag if the cluster exists", err)
			continue
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("--add-scram: %w", err))
			continue
		}
		for k, line := range strings.Split(string(text), "\n") {
			if strings.TrimSpace(line) != "" {
				add(line, file+" line", k+1)
			}
		}
	}
	return append(problems, s.checkFirstUsers()...)
}

func (s *Settings) addFirstUser(text string) error {
	u, err := parseFirstUser(text)
	if err != nil {
		return err
	}
	for _, other := range s.firstUsers {
		if other.name == u.name && other.mechanism.id == u.mechanism.id {
			return errors.New("an earlier entry has the same user and mechanism; remove one of them")
		}
	}
	s.firstUsers = append(s.firstUsers, u)
	s.FirstUsers = append(s.FirstUsers, u.credential)
	return nil
}

func (s *Settings) checkFirstUsers() (problems []error) {
	size := 0
	for _, u := range s.firstUsers {
		size += len(u.name) + len(u.credential.Salt) + len(u.credential.StoredKey) + len(u.credential.ServerKey)
	}
	if size > maxFirstUserBytes {
		problems = append(problems, errors.New("--add-scram has too many users; add some later with kafka-configs.sh"))
	}
	if size > 0 && !s.MetadataVersion.HasScram() {
		problems = append(problems, fmt.Errorf("--add-scram: metadata.version %v has no SCRAM users; "+
			"set --metadata-version to 3.5-IV2 or later", s.MetadataVersion))
	}
	return problems
}

// parseFirstUser reads an entry such as SCRAM-SHA-512=[name=admin,password=secret]. The rules and
// defaults are those of Kafka's ScramParser.
func parseFirstUser(text string) (firstUser, error) {
	mechanism, list, _ := strings.Cut(strings.TrimSpace(text), "=")
	list, opened := strings.CutPrefix(list, "[")
	list, closed := strings.CutSuffix(list, "]")
	u := firstUser{mechanism: scramMechanisms[mechanism]}
	if u.mechanism.id == 0 || !opened || !closed {
		return u, errors.New("write SCRAM-SHA-512=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-256")
	}
	values := map[string]string{}
	for part := range strings.SplitSeq(strings.TrimRight(list, ","), ",") {
		key, value, ok := strings.Cut(part, "=")
		if !ok {
			return u, errors.New("a part has no equals sign; a password with a comma must be a saltedpassword")
		}
		if len(value) > 1 && strings.HasPrefix(value, `"`) && strings.HasSuffix(value, `"`) {
			value = value[1 : len(value)-1]
		}
		values[key] = value
	}
	return u, u.use(values)
}

// use takes the values of an entry and derives the credential.
func (u *firstUser) use(values map[string]string) error {
	var random [17]byte
	_, _ = rand.Read(random[:]) // never fails
	iterations, salt := plan.MinScramIterations, sasl.Salt(random)
	for key, value := range values {
		var err error
		switch key {
		case "name":
			u.name = value
		case "password":
			u.password = value
		case "saltedpassword":
			u.saltedPassword, err = decodeBase64(value)
		case "salt":
			salt, err = decodeBase64(value)
		case "iterations":
			iterations, err = strconv.Atoi(value)
		default:
			return errors.New("a key is unknown; use name, password, saltedpassword, salt and iterations")
		}
		if err != nil {
			return fmt.Errorf("the value of %s is not valid; correct it", key)
		}
	}
	_, hasSalt := values["salt"]
	switch {
	case u.name == "":
		return errors.New("the name is missing; add name=NAME")
	case iterations < plan.MinScramIterations || iterations > plan.MaxScramIterations:
		return fmt.Errorf("iterations is %d; use %d to %d",
			iterations, plan.MinScramIterations, plan.MaxScramIterations)
	case u.password == "" && len(u.saltedPassword) == 0:
		return errors.New("the password is missing; add password=PASSWORD")
	case u.password == "" && !hasSalt:
		return errors.New("the salt of the saltedpassword is missing; add salt=SALT")
	}
	var err error
	u.credential, err = u.derive(salt, int32(iterations))
	return err
}

// decodeBase64 accepts a text with and without padding, like Java.
func decodeBase64(text string) ([]byte, error) {
	if strings.HasSuffix(text, "=") {
		return base64.StdEncoding.DecodeString(text)
	}
	return base64.RawStdEncoding.DecodeString(text)
}

// derive returns the credential that the user has with a salt.
func (u *firstUser) derive(salt []byte, iterations int32) (*records.UserScramCredential, error) {
	salted := u.saltedPassword
	if u.password != "" {
		var err error
		size := u.mechanism.newHash().Size()
		salted, err = pbkdf2.Key(u.mechanism.newHash, u.password, salt, int(iterations), size)
		if err != nil {
			return nil, err
		}
	}
	credential, refusal := plan.ScramCredential(&kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: u.name, Mechanism: u.mechanism.id, Iterations: iterations, Salt: salt, SaltedPassword: salted,
	})
	if refusal != nil {
		return nil, errors.New(refusal.Message)
	}
	return credential, nil
}

// IgnoredUsers returns the names of the first users that the cluster lacks, or has with another
// password.
func (s *Settings) IgnoredUsers(img *image.Image) []string {
	var names []string
	for _, u := range s.firstUsers {
		if c, ok := img.ScramCredential(u.name, u.mechanism.id); !ok || !u.matches(c) {
			names = append(names, u.name)
		}
	}
	return names
}

func (u *firstUser) matches(c *image.ScramCredential) bool {
	derived, err := u.derive(c.Salt, c.Iterations)
	return err == nil && bytes.Equal(derived.StoredKey, c.StoredKey)
}

// ScramMechanism returns Kafka's number for a mechanism such as SCRAM-SHA-512, or 0.
func ScramMechanism(name string) int8 { return scramMechanisms[name].id }
