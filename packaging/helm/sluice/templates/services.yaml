{{- $name := include "sluice.name" . }}
# Clients bootstrap from this Service.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
spec:
  selector: {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    {{- if .Values.schemaRegistry.enabled }}
    - {name: registry, port: 8081}
    {{- end }}
---
# This Service gives each pod its name.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "sluice.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes need each other while they start, and while the hook holds them
  selector: {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: admin, port: 9644}
{{- $external := .Values.external }}
{{- if $external.type }}
{{- /* -1 stands for the Service to bootstrap from. */}}
{{- range $id := untilStep -1 (int .Values.replicas) 1 }}
{{- $label := lt $id 0 | ternary "bootstrap" (toString $id) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $label }}-external
  labels: {{- include "sluice.labels" $ | nindent 4 }}
  annotations: {{ toJson $external.annotations | replace "{id}" $label }}
spec:
  type: {{ $external.type }}
  selector:
    {{- include "sluice.selector" $ | nindent 4 }}
  {{- if ge $id 0 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  publishNotReadyAddresses: true
  {{- end }}
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  ports:
    - name: external
      port: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.nodePort 1 $id }}
      {{- end }}
{{- end }}
{{- end }}
