# Runs the parts of .ci/soak as parallel jobs, and keeps their logs. actionlint checks this file, but it has not yet run on GitHub.
name: Soak

on:
  schedule:
    - cron: "17 1 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "parts=$(.ci/soak --list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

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
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.part == 'deploy'
      - name: Install Prometheus
        run: sudo apt-get update -qq && sudo apt-get install -qq --no-install-recommends prometheus
      - name: Run the part as root
        timeout-minutes: 330 # This leaves time to keep the logs before GitHub ends the job.
        env:
          PART: ${{ matrix.part }}
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run install
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make soak "PARTS=$PART"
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
