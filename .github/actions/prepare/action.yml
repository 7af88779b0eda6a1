name: prepare
description: Installs what .ci/run and the parts expect of a machine, in a container of Debian 12 with Go.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -q
        apt-get install -y -q --no-install-recommends bzip2 maven openjdk-17-jdk-headless python3-dev python3-venv
    - uses: actions/setup-node@v6
      with:
        node-version: 20
        package-manager-cache: false
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
