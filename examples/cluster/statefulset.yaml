# Three nodes without authentication, for Kubernetes 1.28 or later. Clients connect to sluice:9092.
# Push the image to your registry and set it below. docs/develop/testing.md says how far this file is tested.
apiVersion: v1
kind: Service
metadata:
  name: sluice
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the nodes must find each other to become ready
  selector: {app: sluice}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: admin, port: 9644}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: sluice
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: sluice}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sluice
spec:
  serviceName: sluice
  replicas: 3 # must match the voters below
  podManagementPolicy: Parallel # no pod is ready without a quorum
  updateStrategy:
    type: OnDelete # run `sluice wait --in-sync` between pods
  selector:
    matchLabels: {app: sluice}
  template:
    metadata:
      labels: {app: sluice}
    spec:
      enableServiceLinks: false # a Service named kafka would inject KAFKA_* variables
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000 # remove on OpenShift, which assigns a group and rejects this one
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: sluice}
      containers:
        - name: sluice
          image: registry.example.com/sluice
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: KAFKA_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - {name: DOMAIN, value: "sluice.$(NAMESPACE).svc"}
            - {name: SLUICE_PROFILE, value: kafka}
            - {name: CLUSTER_ID, value: c2x1aWNlLWV4YW1wbGUtMQ} # replace with a result of `sluice random-uuid`
            - {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: 0@sluice-0.$(DOMAIN):9093,1@sluice-1.$(DOMAIN):9093,2@sluice-2.$(DOMAIN):9093
            - {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER}
            - {name: KAFKA_LISTENERS, value: "PLAINTEXT://:9092,CONTROLLER://:9093"}
            - name: KAFKA_ADVERTISED_LISTENERS
              value: PLAINTEXT://$(POD).$(DOMAIN):9092,CONTROLLER://$(POD).$(DOMAIN):9093
            - {name: KAFKA_LOG_DIRS, value: /var/lib/kafka/data/log} # beside the volume's lost+found
            - {name: KAFKA_DEFAULT_REPLICATION_FACTOR, value: "3"}
            - {name: KAFKA_MIN_INSYNC_REPLICAS, value: "2"}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: admin, containerPort: 9644}
          readinessProbe:
            httpGet: {path: /ready, port: 9644}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: 9644}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
