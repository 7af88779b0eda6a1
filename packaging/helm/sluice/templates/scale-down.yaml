{{- /*
An upgrade that lowers replicas drains the leaving brokers first, and fails without a change if that
is impossible. Afterwards it unregisters them. Other upgrades have no hook before their changes, so they
can repair a cluster.
*/ -}}
{{- $name := include "sluice.name" . }}
{{- $from := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) | int }}
{{- $to := int .Values.replicas }}
{{- if gt $from $to }}
{{- range $job, $hook := dict "drain" "pre-upgrade" "unregister" "post-upgrade" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $job }}
  labels: {{- include "sluice.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "sluice.labels" $ | nindent 8 }}
    spec:
      {{- include "sluice.pod" $ | nindent 6 }}
      restartPolicy: Never
      automountServiceAccountToken: false
      containers:
        - name: {{ $job }}
          {{- include "sluice.container" $ | nindent 10 }}
          command: [sluice, kubernetes, {{ $job }}-from, {{ quote $to }}]
          env:
            - {name: SLUICE_CONTEXTS, value: /etc/sluice/contexts.properties}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          volumeMounts: {{- include "sluice.volumeMounts" $ | nindent 12 }}
      volumes: {{- include "sluice.volumes" $ | nindent 8 }}
{{- end }}
{{- end }}
