package vfs

import "testing"

func TestOpenVolume_OnlyWhereSyncfsIsReliable(t *testing.T) {
	for release, want := range map[string]bool{"4.19.0": false, "5.16.9-arch": false, "5.17.0": true, "6.1.0-18-amd64": true, "": false} {
		if got := syncfsReportsErrors(release); got != want {
			t.Errorf("kernel %q: %v, want %v", release, got, want)
		}
	}
	for _, dir := range []string{"/proc", t.TempDir() + "/missing"} {
		if (osFS{}).OpenVolume(dir) != nil {
			t.Errorf("%s has a volume", dir)
		}
	}
}
