package sluicetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/ext/bucket"
	"sluice/storage/vfs"
)

const (
	seaweedVersion = "4.18"
	s3Identities   = `{"identities": [{"name": "test", "credentials": [{"accessKey": "key", "secretKey": "secret"}], "actions": ["Admin"]},
		{"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": "secret"}], "actions": ["Read", "List"]}]}`
)

// S3 is SeaweedFS with one bucket. It checks signatures. Its objects outlive a Kill.
type S3 struct {
	*Program
	// Endpoint is http://HOST:PORT.
	Endpoint string
}

// StartS3 starts $WEED, or else conda-forge's build, on loopback. It puts the credentials into the
// environment, from which the test's brokers inherit them, so the test cannot be parallel.
func StartS3(t testing.TB) *S3 {
	t.Helper()
	return StartS3At(t, "127.0.0.1")
}

// StartS3At is StartS3 at another address, which brokers in network namespaces can reach.
func StartS3At(t testing.TB, ip string) *S3 {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_SESSION_TOKEN", "")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "s3.json"), []byte(s3Identities), 0o600); err != nil {
		t.Fatal(err)
	}
	command := []string{
		InstallS3(t), "server", "-dir=.", "-ip=" + ip, "-ip.bind=" + ip, "-master.telemetry=false", "-master.volumeSizeLimitMB=1024",
		"-volume.max=100", "-volume.minFreeSpace=0", "-filer", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
	}
	urls := map[string]string{}
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		port := strconv.Itoa(FreePorts(t, 0))
		urls[part] = "http://" + ip + ":" + port
		command = append(command, "-"+part+".port="+port, fmt.Sprintf("-%s.port.grpc=%d", part, FreePorts(t, 0)))
	}
	s := &S3{Endpoint: urls["s3"], Program: StartProgram(t, Program{Name: "SeaweedFS", Dir: dir, Command: command})}
	awaitStatus(t, http.MethodGet, urls["s3"]+"/status", http.StatusOK)
	awaitStatus(t, http.MethodPost, urls["filer"]+"/buckets/bucket/", http.StatusCreated)
	// The first write waits for a volume, which can take longer than a broker waits for a store at its start.
	store := OpenStore(t, s.URL("first"))
	Eventually(t, time.Minute, func(ctx context.Context) error {
		return errors.Join(store.Put(ctx, "x", strings.NewReader("x"), 1), store.Delete(ctx, "x"))
	})
	return s
}

// UseReadOnlyKey gives the processes that the test starts until the call of undo a key that may only read and list.
func (s *S3) UseReadOnlyKey(t testing.TB) (undo func()) {
	t.Setenv("AWS_ACCESS_KEY_ID", "reader")
	return func() { t.Setenv("AWS_ACCESS_KEY_ID", "key") }
}

// URL returns the value of --tiered-storage for a prefix of the bucket.
func (s *S3) URL(prefix string) string {
	return "s3://bucket/" + prefix + "?region=us-east-1&path-style=true&endpoint=" + s.Endpoint
}

// OpenStore returns a client of the store at a URL.
func OpenStore(t testing.TB, url string) objstore.Store {
	t.Helper()
	location, err := bucket.ParseLocation(url)
	if err != nil {
		t.Fatal(err)
	}
	store, err := objstore.Open(location, vfs.OS(), os.Getenv)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// InstallS3 returns the path of SeaweedFS, which it installs if necessary.
func InstallS3(t testing.TB) string {
	t.Helper()
	if program := os.Getenv("WEED"); program != "" {
		return program
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	prefix := filepath.Join(cache, "sluice", "seaweedfs-"+seaweedVersion)
	program := filepath.Join(prefix, "bin", "weed")
	if _, err := os.Stat(program); err != nil {
		Install(t, "SeaweedFS (or set WEED)", "", "micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge", "seaweedfs="+seaweedVersion)
	}
	return program
}

// awaitStatus repeats a request without a body until it gets the status.
func awaitStatus(t testing.TB, method, url string, want int) {
	t.Helper()
	Eventually(t, 2*time.Minute, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, method, url, nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != want {
			return fmt.Errorf("%s %s: %s", method, url, response.Status)
		}
		return nil
	})
}
