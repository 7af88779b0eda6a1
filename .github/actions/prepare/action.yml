name: prepare
description: Installs what .ci/run and the parts expect of a machine, in a container of Debian 12 with Go.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -q
        apt-get install -y -q --no-install-recommends bzip2 maven python3-dev python3-venv
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: actions/setup-python@v6
      with:
        python-version: "3.15"
    - uses: actions/setup-node@v6
      with:
        node-version: 26
        package-manager-cache: false
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
