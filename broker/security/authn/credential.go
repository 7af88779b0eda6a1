package authn

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"sluice/internal/auth/scram"
	"sluice/internal/textfile"
	"sluice/protocol/logrecord"
)

const maxPasswordFileBytes = 64 << 10

var (
	credentialSpec  = regexp.MustCompile(`^([\w-]+)=\[(.*)\]$`)
	credentialField = regexp.MustCompile(`^\s*(name|password|passwordfile|saltedpassword|salt|iterations)=(?:"([^"]*)"|([^,]*))(?:,|$)`)
)

// ParseCredential parses an argument of --add-scram, such as
// SCRAM-SHA-256=[name=alice,password=secret]. passwordfile=FILE keeps the password out of the list of
// processes.
func ParseCredential(spec string) (*logrecord.UserScramCredentialRecord, error) {
	m := credentialSpec.FindStringSubmatch(spec)
	if m == nil || !scram.Named(m[1]).Valid() {
		return nil, errors.New("want SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-512")
	}
	mechanism, fields := scram.Named(m[1]), map[string]string{}
	for rest := m[2]; rest != ""; {
		field := credentialField.FindStringSubmatch(rest)
		if field == nil {
			return nil, errors.New("the fields are name, password, passwordfile, iterations, salt and saltedpassword; quote a value that has a comma")
		}
		fields[field[1]], rest = field[2]+field[3], strings.TrimPrefix(rest, field[0])
	}
	if file, given := fields["passwordfile"]; given {
		if fields["password"] != "" {
			return nil, errors.New("want either password or passwordfile")
		}
		content, err := textfile.ReadFile(file, maxPasswordFileBytes)
		if err != nil {
			return nil, fmt.Errorf("passwordfile: %w", err)
		}
		line, _, _ := strings.Cut(string(content), "\n")
		fields["password"] = strings.TrimSuffix(line, "\r")
	}
	iterations, err := strconv.Atoi(cmp.Or(fields["iterations"], strconv.Itoa(scram.MinIterations)))
	if err != nil || iterations < scram.MinIterations || iterations > scram.MaxIterations {
		return nil, fmt.Errorf("iterations must be from %d to %d", scram.MinIterations, scram.MaxIterations)
	}
	salt, saltErr := base64.StdEncoding.DecodeString(fields["salt"])
	salted, err := base64.StdEncoding.DecodeString(fields["saltedpassword"])
	switch {
	case saltErr != nil || err != nil:
		return nil, errors.New("salt and saltedpassword must be base64")
	case fields["name"] == "":
		return nil, errors.New("name is missing")
	case (fields["password"] == "") == (len(salted) == 0), len(salted) > 0 && len(salt) == 0:
		return nil, errors.New("want either a non-empty password, or saltedpassword and salt")
	case len(salt) == 0:
		salt = []byte(rand.Text())
	}
	if len(salted) == 0 {
		salted, err = mechanism.SaltPassword(fields["password"], salt, iterations)
		if err != nil {
			return nil, err
		}
	}
	r := &logrecord.UserScramCredentialRecord{Name: fields["name"], Mechanism: int8(mechanism), Salt: salt, Iterations: int32(iterations)}
	r.StoredKey, r.ServerKey = mechanism.Keys(salted)
	return r, nil
}
