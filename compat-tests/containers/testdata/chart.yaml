# Every feature of the chart at once.
image: {repository: sluice, pullPolicy: Never}
resources:
  requests: {cpu: 10m, memory: 64Mi}
tls: {secretName: sluice-tls}
sasl: {enabled: true}
external: {type: NodePort}
racks: {enabled: true}
schemaRegistry: {enabled: true}
tieredStorage: {url: "file:///tier"}
monitoring: {podMonitor: true, secretName: sluice-scraper, alerts: true, dashboard: true}
config:
  offsets.topic.num.partitions: 3
  log.retention.bytes: 10000000000
  remote.log.manager.task.interval.ms: 1000
extraVolumes:
  - {name: tier, hostPath: {path: /run/volumes/tier}}
extraVolumeMounts:
  - {name: tier, mountPath: /tier}
