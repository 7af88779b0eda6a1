# Runs each part of the tiers "full" and "sweep" on its own machine. The part "vulnerabilities" is govulncheck.
name: full

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        run: echo "parts=$(make -s parts | awk '$2 == "full" || $2 == "sweep" { print $1 }' | jq -Rnc '[inputs]')" >> "$GITHUB_OUTPUT"

  part:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27-bookworm
      # A container engine inside needs a volume, because it cannot stack its overlays on another.
      options: --privileged --init --volume /var/lib/containers --volume /tmp
    timeout-minutes: 360
    env:
      PART: ${{ matrix.part }}
      SOAK: 2h
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - if: matrix.part == 'clients'
        run: |
          micromamba create -y -p /opt/rust -c conda-forge rust
          echo /opt/rust/bin >> "$GITHUB_PATH"
      - if: matrix.part == 'addon-suites'
        run: |
          git clone --bare https://github.com/localstack/localstack ../localstack
          git clone --bare https://github.com/Aiven-Open/karapace ../karapace
          git clone --bare https://github.com/confluentinc/schema-registry ../schema-registry
      - run: make test-full PART="$PART"
