global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: sluice
    static_configs:
      # The admin port of every node, controllers included.
      - targets: ["sluice-1:9644", "sluice-2:9644", "sluice-3:9644"]
        labels: {cluster: main}
