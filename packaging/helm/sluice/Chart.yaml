apiVersion: v2
name: sluice
description: A Kafka-compatible broker in one binary
type: application
version: 0.1.0
kubeVersion: ">=1.28.0-0" # for the pod index label
