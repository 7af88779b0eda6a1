topics:
  - name: orders
    partitions: 3
    configs: {retention.ms: 3600000}
