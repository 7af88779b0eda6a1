package image

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"sluice/compat-tests/sluicetest"
)

// exampleNode is what an orchestrator would give one container.
type exampleNode struct {
	host   string
	env    []string
	probes []string // URLs
}

func decodeExample(t *testing.T, name string, into any, found func() bool) {
	t.Helper()
	text, err := os.ReadFile("../../examples/cluster/" + name)
	for documents := yaml.NewDecoder(bytes.NewReader(text)); err == nil && !found(); {
		err = documents.Decode(into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

type httpProbe struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

type podContainer struct {
	Env []struct {
		Name, Value string
		From        map[string]map[string]string `yaml:"valueFrom"`
	}
	Readiness httpProbe `yaml:"readinessProbe"`
	Liveness  httpProbe `yaml:"livenessProbe"`
}

func statefulSetNodes(t *testing.T) (nodes []exampleNode) {
	var set struct {
		Kind     string
		Metadata struct{ Name string }
		Spec     struct {
			Service  string `yaml:"serviceName"`
			Replicas int
			Template struct {
				Spec struct{ Containers []podContainer }
			}
		}
	}
	decodeExample(t, "statefulset.yaml", &set, func() bool { return set.Kind == "StatefulSet" })
	spec := set.Spec.Template.Spec.Containers[0]
	for i := range set.Spec.Replicas {
		pod := fmt.Sprint(set.Metadata.Name, "-", i)
		fields := map[string]string{"metadata.name": pod, "metadata.namespace": "prod", "metadata.labels['apps.kubernetes.io/pod-index']": fmt.Sprint(i)}
		node := exampleNode{host: pod + "." + set.Spec.Service + ".prod.svc"}
		var references []string
		for _, v := range spec.Env {
			value := strings.NewReplacer(references...).Replace(v.Value) + fields[v.From["fieldRef"]["fieldPath"]]
			references = append(references, "$("+v.Name+")", value)
			node.env = append(node.env, v.Name+"="+value)
		}
		for _, probe := range []httpProbe{spec.Readiness, spec.Liveness} {
			node.probes = append(node.probes, "http://"+node.host+":"+probe.Get.Port+probe.Get.Path)
		}
		nodes = append(nodes, node)
	}
	return nodes
}

// TestImage_StatefulSet connects the example's pods by a bridge in a namespace of its own.
func TestImage_StatefulSet(t *testing.T) {
	const bootstrap = "localhost:9092"
	nodes := statefulSetNodes(t)
	var roots []string
	hosts := "127.0.0.1 localhost container\n"
	for i, node := range nodes {
		roots = append(roots, newRoot(t))
		hosts += fmt.Sprintf("192.0.2.%d %s\n", i+1, node.host)
	}
	network := sluicetest.NewNamespace(t, "examples")
	network.Run(t, "ip link add name switch up type bridge")
	start := func(i int) *container {
		if err := os.WriteFile(roots[i]+"/etc/hosts", []byte(hosts), 0o644); err != nil {
			t.Fatal(err)
		}
		c := run(t, roots[i], nodes[i].env)
		pid := c.first()
		network.Run(t, fmt.Sprintf("ip link add name v%s up master switch type veth peer name eth0 netns %[1]s", pid))
		network.Run(t, fmt.Sprintf("nsenter --net --target %s ip address add 192.0.2.%d/24 dev eth0", pid, i+1))
		network.Run(t, fmt.Sprintf("nsenter --net --target %s ip link set eth0 up address 02:00:00:00:00:0%d", pid, i+1))
		return c
	}
	containers := []*container{start(0), start(1), start(2)}
	for i, c := range containers {
		c.waitForLog(started)
		c.must(c.image.health...)
		for _, url := range nodes[i].probes {
			containers[0].must("wget", "-qO-", url)
		}
	}
	client, env := containers[1], "set -e; export SLUICE_BOOTSTRAP="+bootstrap+"; "
	client.wantOutput(env+"sluice topic create orders --partitions 3; seq 50 | sluice produce orders; kafka-topics --describe --bootstrap-server "+bootstrap, "ReplicationFactor: 3")
	client.wantFailure("sluice reset --admin localhost:9644")
	containers[0].stop()
	client.must("sh", "-c", env+"seq 50 | sluice produce orders")
	start(0).waitForLog(started)
	client.wantOutput(env+"sluice wait -q --in-sync --timeout 50s; sluice consume orders --until-end | wc -l", `^100\n`)
}
