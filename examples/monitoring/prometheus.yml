global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: sluice
    # A cluster with logins or ACLs names topics and groups only to a user with DESCRIBE on the cluster.
    # An open one ignores the login. If the listeners have TLS, add `scheme: https` and a `tls_config`.
    basic_auth:
      username: prometheus
      password: "" # or password_file
    static_configs:
      # The admin port of every node, controllers included.
      - targets: ["sluice-1:9644", "sluice-2:9644", "sluice-3:9644"]
        labels: {cluster: main}
