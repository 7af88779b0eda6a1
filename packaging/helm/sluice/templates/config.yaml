apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" . }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
data:
  server.properties: |
    {{- include "sluice.serverProperties" . | nindent 4 }}
  contexts.properties: |
    {{- include "sluice.contexts" . | nindent 4 }}
  start.sh: |
    {{- .Files.Get "files/start.sh" | trim | nindent 4 }}
