# Runs the gate, which is .ci/run, as parallel jobs. actionlint checks this file, but it has not yet run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # before a release

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    name: ${{ matrix.steps }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        steps:
          - lint
          - quick golden
          - gate
          - race
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The compatibility tests build the previous release.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          # go.mod names the oldest patch that works, which lacks the later security fixes.
          go-version: "1.26"
          check-latest: true
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "17"
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.steps == 'lint'
      # Network namespaces and slow disks need root. Git must then trust a clone that another user owns.
      - name: Run the checks
        env:
          STEPS: ${{ matrix.steps }}
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          read -ra steps <<<"$STEPS"
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run install "${steps[@]}"
