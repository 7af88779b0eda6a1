{{- $name := include "sluice.name" . }}
{{- $monitoring := .Values.monitoring }}
{{- $labels := merge (include "sluice.labels" . | fromYaml) $monitoring.labels }}
{{- if $monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{- include "sluice.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      {{- with $monitoring.secretName }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
      {{- if and $monitoring.secretName .Values.tls.secretName }}
      scheme: https # a node accepts no login over HTTP
      tlsConfig:
        ca: {secret: {name: {{ quote .Values.tls.secretName }}, key: ca.crt}}
        serverName: {{ $name }}-0.{{ include "sluice.podsDomain" . }} # all pods have one certificate
      {{- end }}
      relabelings: # the labels that the alerts and the dashboard expect
        - {action: replace, targetLabel: job, replacement: sluice}
        - {action: replace, targetLabel: cluster, replacement: "{{ .Release.Namespace }}/{{ $name }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if $monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec: {{- .Files.Get "files/alerts.yml" | required "files/alerts.yml is missing" | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels: {{ merge (dict "grafana_dashboard" "1") $labels | toJson }}
data:
  sluice.json: {{ .Files.Get "files/dashboard.json" | required "files/dashboard.json is missing" | toJson }}
{{- end }}
