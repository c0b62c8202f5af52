# Runs the parts of .ci/soak as parallel jobs, and keeps their logs. actionlint checks this file, but it has not yet run on GitHub.
name: Soak

on:
  schedule:
    - cron: "17 1 * * 6"
  workflow_dispatch:
    inputs:
      parts:
        description: The parts, separated by spaces; empty runs all
        type: string
      seed:
        description: A number, or checked-in; empty draws a fresh seed
        type: string
  workflow_call: # before a release
    inputs:
      parts:
        type: string
      seed:
        type: string

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts }}
      seed: ${{ steps.list.outputs.seed }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # All parts get the same seed, because the shards of the hunt divide one schedule.
      - id: list
        env:
          PARTS: ${{ inputs.parts }}
          SEED: ${{ inputs.seed }}
        run: |
          echo "parts=$(jq -nc --arg parts "${PARTS:-$(.ci/soak --list)}" '[$parts | scan("\\S+")]')" >>"$GITHUB_OUTPUT"
          echo "seed=${SEED:-$((RANDOM * 32768 + RANDOM + 1))}" >>"$GITHUB_OUTPUT"

  soak:
    name: ${{ matrix.part }}
    needs: list
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The compatibility tests build earlier releases.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "17"
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11" # the last one with a wheel of librdkafka 2.0
      - uses: mamba-org/setup-micromamba@v2
      - name: Run the part as root
        timeout-minutes: 150
        env:
          PART: ${{ matrix.part }}
          YAKT_SEED: ${{ needs.list.outputs.seed }}
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/soak "$PART"
      - name: Make the logs readable
        if: always()
        run: sudo chown -R "$USER" .
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: soak-${{ matrix.part }}
          path: |
            soak-logs
            **/testdata/fuzz
            **/testdata/rapid
