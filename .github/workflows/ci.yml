name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  linux:
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27-bookworm
      options: --privileged --init # The fault tests create namespaces and mount disks.
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # The tests build earlier releases from the history.
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: .ci/run

  desktop:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - if: runner.os == 'Windows'
        run: choco install make --yes --no-progress
      - run: make test-all
      - name: Smoke test with kafka-python
        if: ${{ !cancelled() }}
        run: |
          binary=bin/sluice$(go env GOEXE)
          make build BINARY="$binary"
          SLUICE=$GITHUB_WORKSPACE/$binary compat-tests/fixtures/run pytest
      - name: Install with pip, uv, npm, pnpm, Yarn and Maven
        if: ${{ !cancelled() && runner.os == 'macOS' }}
        run: packaging/test-installs
