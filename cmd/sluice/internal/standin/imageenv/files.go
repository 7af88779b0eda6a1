package imageenv

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"sluice/internal/properties"
	"sluice/internal/textfile"
)

// maxFileBytes limits the password, PEM and mount-table files that this package reads.
const maxFileBytes = 16 << 20

// open opens a path of the container. The image's working directory is the root.
func (t *translation) open(name string) (fs.File, error) {
	file, err := t.container.FS.Open(path.Join("/", name)[1:])
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		pathErr.Path = name
	}
	return file, err
}

// exists also reports an unreadable file, so that the attempt to use it fails with the reason.
func (t *translation) exists(name string) bool {
	file, err := t.open(name)
	if err == nil {
		_ = file.Close() // nothing was written
	}
	return !errors.Is(err, fs.ErrNotExist)
}

// readText returns a file without trailing newlines, like a shell's $(cat FILE).
func (t *translation) readText(name string) (string, error) {
	file, err := t.open(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	text, err := textfile.ReadAll(file, maxFileBytes)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return strings.TrimRight(string(text), "\n"), nil
}

// readProperties returns nil for a file that does not exist.
func (t *translation) readProperties(name string) (map[string]string, error) {
	file, err := t.open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	values, err := properties.Read(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return values, nil
}

func (t *translation) bitnamiConfigDir() string {
	return cmp.Or(t.vars["KAFKA_MOUNTED_CONF_DIR"], bitnamiConfigDir)
}

// debeziumConfigFile prefers the file of the node's role in KRaft mode, which CLUSTER_ID selects.
func (t *translation) debeziumConfigFile() string {
	role := t.vars["NODE_ROLE"]
	if role != "broker" && role != "controller" {
		role = "server"
	}
	name := "/kafka/config/kraft/" + role + ".properties"
	values, _ := t.readProperties(name) // the caller reads it again
	if t.vars["CLUSTER_ID"] != "" && t.exists(name) && !isUneditedSample(values) {
		return name
	}
	return debeziumConfigFile
}

func (t *translation) readConfigFile() (err error) {
	if t.container.ConfigFile != "" {
		t.ConfigFile = t.container.ConfigFile
		t.file, err = t.readProperties(t.ConfigFile)
		return err
	}
	for _, name := range configFiles {
		if path.Dir(name) == bitnamiConfigDir {
			name = path.Join(t.bitnamiConfigDir(), path.Base(name))
		} else if name == debeziumConfigFile {
			name = t.debeziumConfigFile()
		}
		values, err := t.readProperties(name)
		if err != nil {
			return err
		}
		// At Apache's path even an empty file selects Kafka's defaults.
		if len(values) > 0 && !isUneditedSample(values) || values != nil && name == apacheConfigFile {
			t.ConfigFile = name
			t.file = values
			break
		}
	}
	return nil
}
