package clients

import "testing"

// TestInstall checks that every client installs. CI runs it early, concurrently with other steps.
func TestInstall(t *testing.T) {
	for _, c := range matrix {
		if c.install == nil {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			skipUnasked(t, c.name)
			install(t, c)
		})
	}
}
