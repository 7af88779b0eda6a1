{{- if and .Values.sasl.enabled (not .Values.sasl.secretName) }}
{{- $name := include "sluice.saslSecret" . }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # as the volumes are
data:
  {{- range list "admin-password" "node-password" }}
  {{ . }}: {{ get $kept . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
