package imageenv

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"sluice/broker/config"
	"sluice/internal/properties"
	"sluice/protocol/ext/owntopic"
)

func sample(t *testing.T, name string) string {
	t.Helper()
	text, err := samples.ReadFile("samples/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestSamples_AreValidAndRecognised(t *testing.T) {
	err := fs.WalkDir(samples, "samples", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text := sample(t, strings.TrimPrefix(name, "samples/"))
		values, err := properties.Read(strings.NewReader(text))
		if err != nil || !strings.HasPrefix(text, sampleHeader) || !isUneditedSample(values) {
			t.Errorf("%s is not recognised (%v)", name, err)
		}
		_, _, err = config.Load(config.Sources{File: values})
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestTranslate_SampleAppliesOnlyOnceEdited(t *testing.T) {
	const mounted = "/kafka/config/server.properties"
	for added, want := range (pairs{"": "", "num.partitions=3": mounted}) {
		files := pairs{mounted: sample(t, "server.properties") + added, "/kafka/config/kraft/server.properties": sample(t, "kraft/server.properties")}
		if s, err := translate(files, "CLUSTER_ID=a"); err != nil || s.ConfigFile != want {
			t.Errorf("with %q: got the file %q (%v), want %q", added, s.ConfigFile, err, want)
		}
	}
}

func TestTranslate_ServerStart(t *testing.T) {
	const listeners = "PLAINTEXT://0.0.0.0:1"
	for name, test := range map[string]struct {
		file      string
		overrides pairs
		want      string // the listeners
	}{
		"as it is":       {sample(t, "server.properties"), nil, "PLAINTEXT://:9092,CONTROLLER://:9093"},
		"advertised":     {sample(t, "kraft/server.properties"), pairs{"advertised.listeners": "PLAINTEXT://a:1"}, "PLAINTEXT://:9092,CONTROLLER://:9093"},
		"ZooKeeper":      {sample(t, "server.properties"), pairs{"zookeeper.connect": "z", "broker.id": "0", "listeners": listeners}, listeners},
		"no controller":  {sample(t, "server.properties"), pairs{"listeners": listeners}, listeners},
		"ZooKeeper file": {"zookeeper.connect=z\nbroker.id=0\nlisteners=" + listeners, nil, listeners},
	} {
		root := fstest.MapFS{"f": {Data: []byte(test.file)}}
		c := Container{FS: root, ConfigFile: "/f", Overrides: test.overrides}
		outside := Adapts(c)
		root[launchScript[1:]] = &fstest.MapFile{}
		if outside || !Adapts(c) {
			t.Errorf("%s: Adapts must hold only in the image", name)
		}
		s, err := Translate(c)
		if err != nil {
			t.Fatal(name, err)
		}
		b, _, err := config.Load(config.Sources{File: s.Properties, Env: config.FromEnv(s.Environ)})
		if err != nil {
			t.Fatal(name, err)
		}
		var got []string
		for _, l := range b.Listeners {
			got = append(got, l.String())
		}
		if replicas, _ := b.ChosenFor(owntopic.Offsets).Among(1); strings.Join(got, ",") != test.want || replicas != 1 {
			t.Errorf("%s: got the listeners %v and %d replicas of offsets", name, got, replicas)
		}
	}
}

func TestSamples_AreWhereTheImageCopiesThemFrom(t *testing.T) {
	const root = "../../../../../"
	script, err := os.ReadFile(root + "image/layout")
	if err != nil {
		t.Fatal(err)
	}
	dir := regexp.MustCompile(`cmd/\S+/samples`).Find(script)
	if _, err := os.Stat(root + string(dir) + "/server.properties"); err != nil {
		t.Error(err)
	}
}
