package containers

import (
	"context"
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

const (
	kubernetesVersion = "1.34.3"
	// clusterDir is on the engine's private tmpfs. It has the logs of every component.
	clusterDir = "/run/kubernetes"
	nodes      = 3
)

// kubernetes is a cluster in the engine's namespaces: a control plane, and nodes in the zones
// zone1, zone2... that have the image.
type kubernetes struct{ *engine }

func startKubernetes(t *testing.T) kubernetes {
	t.Helper()
	for _, program := range []string{"containerd", "runc", "dnsmasq", "nft", "openssl", "/usr/lib/cni/bridge"} {
		if _, err := exec.LookPath(program); err != nil {
			sluicetest.SkipMissing(t, "%v. `make test-full PART=kubernetes` installs it.", err)
		}
	}
	cgroup := fmt.Sprint("sluice-test-", os.Getpid())
	t.Cleanup(func() { removeCgroup(t, cgroup) }) // runs after the engine's processes have ended
	k := kubernetes{startEngine(t)}
	k.env = append(k.env, "PATH="+installKubernetes(t)+":"+os.Getenv("PATH"), "KUBECONFIG="+clusterDir+"/kubeconfig", "CGROUP="+cgroup)

	k.buildImage(t)
	k.sh(t, `podman build --format docker --isolation chroot --tag `+library+`pause - <<-END
		FROM `+baseImage(t, "busybox")+`
		ENTRYPOINT ["/bin/busybox", "sleep", "1000000"]
		END
		podman save --multi-image-archive --output /run/images.tar `+library+"pause "+library+image)

	k.sh(t, "kubernetes/control-plane "+clusterDir+" > /run/control-plane.log 2>&1 &")
	k.await(t, "kubectl get serviceaccount default", "default")
	for n := 1; n <= nodes; n++ {
		k.sh(t, fmt.Sprintf("kubernetes/node %s %d zone%[2]d /run/images.tar > /run/node%[2]d.log 2>&1 &", clusterDir, n))
	}
	k.await(t, "kubectl get nodes", fmt.Sprintf(`(?s)( Ready .*){%d}`, nodes))
	return k
}

// installKubernetes returns the directory of conda-forge's Kubernetes, etcd and Helm.
func installKubernetes(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	prefix := filepath.Join(cache, "sluice", "kubernetes-"+kubernetesVersion)
	if _, err := os.Stat(prefix + "/bin/kubelet"); err != nil {
		sluicetest.Install(t, "Kubernetes", "", "micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge",
			"kubernetes-server="+kubernetesVersion, "kubernetes-node="+kubernetesVersion, "kubernetes-client="+kubernetesVersion,
			"kubernetes-helm=4.2.0", "etcd=3.4.16")
	}
	return prefix + "/bin"
}

func removeCgroup(t *testing.T, name string) {
	const script = `mount -t cgroup2 none /sys/fs/cgroup && cd /sys/fs/cgroup && [ -d "$0" ] || exit 0
for _ in $(seq 60); do find "$0" -depth -type d -delete && exit; sleep 1; done; exit 1`
	if out, err := exec.CommandContext(context.WithoutCancel(t.Context()), "unshare", "--mount", "sh", "-c", script, name).CombinedOutput(); err != nil {
		t.Errorf("remove the cgroup %s: %v\n%s", name, err, out)
	}
}

// sh runs a script that must succeed, and returns its standard output.
func (k kubernetes) sh(t *testing.T, script string) string {
	t.Helper()
	return k.run(t, "bash", "-euo", "pipefail", "-c", script)
}

// want runs a script whose output, standard error included, must match.
func (k kubernetes) want(t *testing.T, script, pattern string) {
	t.Helper()
	if out := k.sh(t, "exec 2>&1; "+script); !regexp.MustCompile(pattern).MatchString(out) {
		t.Fatalf("%s printed %q, want %s", script, out, pattern)
	}
}

// await repeats a script until it succeeds and its output matches.
func (k kubernetes) await(t *testing.T, script, pattern string) {
	t.Helper()
	sluicetest.Eventually(t, 5*time.Minute, func(ctx context.Context) error {
		out, err := k.try(ctx, "bash", "-c", "sleep 1; "+script) // kubectl is too heavy to run without a pause
		if err == nil && !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("%s printed %q, want %s", script, out, pattern)
		}
		return err
	})
}

// addVolumes creates a volume for each claim. Every node can mount it, as with network storage.
func (k kubernetes) addVolumes(t *testing.T, claims ...string) {
	t.Helper()
	for _, claim := range claims {
		k.sh(t, strings.ReplaceAll(`mkdir -p -m 777 /run/volumes/CLAIM
			kubectl create -f - <<< '{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "CLAIM"}, "spec": {
				"capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/run/volumes/CLAIM"},
				"claimRef": {"namespace": "default", "name": "CLAIM"}}}'`, "CLAIM", claim))
	}
}

// step runs a subtest, and ends the test with the cluster's state if that fails.
func (k kubernetes) step(t *testing.T, name string, test func(*testing.T)) {
	if t.Run(name, test) {
		return
	}
	out, _ := k.try(t.Context(), "bash", "-c", `exec 2>&1; kubectl get pods -o wide; kubectl get events | tail -n 20
		for pod in $(kubectl get pods -o name); do kubectl logs --prefix --tail 25 $pod; done; tail /run/*.log; true`)
	t.Fatal(out)
}
