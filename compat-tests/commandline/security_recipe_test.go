package commandline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// TestSecurityRecipe runs the cluster of docs/operate/authentication.md verbatim and checks what it refuses.
func TestSecurityRecipe(t *testing.T) {
	sluicetest.Need(t, "openssl", "openssl")
	sluicetest.Need(t, "curl", "curl")
	page, err := os.ReadFile("../../docs/operate/authentication.md")
	_, section, _ := strings.Cut(string(page), "## A locked-down cluster")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1)
	if len(blocks) != 3 {
		t.Fatalf("found %d blocks: %v", len(blocks), err)
	}
	prepare, serve, use := blocks[0][1], blocks[1][1], blocks[2][1]

	dir, hosts := t.TempDir(), sluicetest.LoopbackHosts(t, 3)
	env := []string{"PATH=" + filepath.Dir(sluicetest.Binary(t)) + ":" + os.Getenv("PATH"), "no_proxy=*", "IP1=" + hosts[0].IP, "IP2=" + hosts[1].IP, "IP3=" + hosts[2].IP}
	run := func(script string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, "sh", "-euc", script)
		cmd.Dir, cmd.Env, cmd.WaitDelay = dir, append(os.Environ(), env...), time.Second
		out, err := cmd.CombinedOutput()
		return string(out), errors.Join(err, ctx.Err())
	}
	if out, err := run(prepare); err != nil {
		t.Fatal(err, out)
	}
	for i, host := range hosts {
		name := fmt.Sprint("node", i+1)
		sluicetest.StartProgram(t, sluicetest.Program{Name: name, Dir: filepath.Join(dir, name), Command: []string{"sh", "-c", serve}, Env: append([]string{"IP=" + host.IP}, env...)})
	}
	if out, err := run("for ip in $IP1 $IP2 $IP3; do sluice wait --timeout 1m --admin $ip:29644; done\n" + use); err != nil {
		t.Fatal(err, out)
	}

	helper, _, _ := strings.Cut(use, "\nas admin")
	const curl = "curl -sS --cacert ca.pem "
	for script, want := range map[string]string{
		"as admin consume orders --from beginning -n 1":                        "hello",
		"as shop consume orders --from beginning -n 1":                         "TOPIC_AUTHORIZATION_FAILED",
		"as shop topic delete orders":                                          "TOPIC_AUTHORIZATION_FAILED",
		"as shop acl allow shop all --cluster":                                 "CLUSTER_AUTHORIZATION_FAILED",
		"cp shop.password node.password; as node topic list":                   "refused the login",
		"sluice doctor $IP2:29092":                                             "wants TLS",
		"sluice doctor $IP2:29092 --tls-ca ca.pem":                             "wants a login",
		"sluice doctor $IP2:29093 --tls-ca ca.pem":                             "wants a certificate",
		curl + "http://$IP3:29644/metrics":                                     "sluice_",
		curl + "-X POST https://$IP3:29644/reset":                              "login required",
		curl + "-X POST https://$IP3:29644/reset -u shop:$(cat shop.password)": "needs the ALTER permission",
		curl + "https://$IP3:29644/session -u admin:$(cat admin.password)":     `"user":"admin"`,
	} {
		if out, err := run(helper + "\n" + script); !strings.Contains(out, want) {
			t.Errorf("%s: want %q, got %v\n%s", script, want, err, out)
		}
	}
}
