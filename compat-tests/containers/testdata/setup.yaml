# The set-up files of two teams: one in the values, and one in a ConfigMap, under the same name.
setup:
  files:
    setup.yaml: |
      topics: [{name: clicks, partitions: 2}]
      users: [{name: web, password-env: WEB_PASSWORD}]
      acls: [{user: web, allow: produce, topics: clicks}]
  configMaps: [pay]
  secretName: passwords
