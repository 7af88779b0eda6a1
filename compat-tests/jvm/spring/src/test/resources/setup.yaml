topics:
  - name: declared
