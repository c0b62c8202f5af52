# Builds and publishes the release of a version tag that passes the gate and some parts of the soak.
# actionlint checks this file, but it has not yet run on GitHub.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  check:
    uses: ./.github/workflows/ci.yml

  # These parts cover migrations, earlier releases of YAKt and Kafka, and the packages. With the checked-in seed, a rare failure that has
  # always been there cannot stop the release.
  soak:
    uses: ./.github/workflows/soak.yml
    with:
      parts: migrations migration_orders offline_migrations combined releases versions platforms packages containers kubernetes publishing
      seed: checked-in

  # The same command that a maintainer runs before the tag. Its record is published with the release.
  qualify:
    runs-on: ubuntu-24.04
    timeout-minutes: 330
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
      - name: Run the release's checks as root
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" "YAKT_RECORD=$RUNNER_TEMP/checks.tsv" .ci/soak --release
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: record
          path: ${{ runner.temp }}/checks.tsv

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # goreleaser reads the tags.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false # A release contains nothing that another run has compiled.
      - uses: goreleaser/goreleaser-action@v6
        with:
          version: v2.11.2
          install-only: true
      - run: make release
        env:
          GORELEASER_CURRENT_TAG: ${{ github.ref_name }} # The commit may also have the tag of a release candidate.
      - uses: actions/upload-artifact@v4
        with:
          name: release
          if-no-files-found: error
          path: |
            dist/*.tar.gz
            dist/*.zip
            dist/*.deb
            dist/*.rpm
            dist/checksums.txt
            dist/THIRD-PARTY.txt
      - uses: actions/upload-artifact@v4
        with:
          name: image-files
          if-no-files-found: error
          path: |
            dist/metadata.json
            dist/image.tar
            dist/yakt_linux_*/yakt

  # The soak's tests of containers skip on these runners, which lack cgroups v1. This job publishes to a registry of its own,
  # and runs the image from there with the runner's Docker.
  smoke:
    needs: [build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    services:
      registry:
        image: registry:2
        ports: ["5000:5000"]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/download-artifact@v4
        with:
          name: image-files
          path: dist
      - run: .ci/publish "127.0.0.1:5000/$GITHUB_REPOSITORY" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - run: .ci/smoke dist/published

  # Only this job and the next may write. They run neither the program nor any code of its dependencies.
  registry:
    needs: [check, soak, qualify, smoke]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
      artifact-metadata: write
    env:
      # A private repository can only have attestations with GitHub Enterprise Cloud.
      ATTEST: ${{ !github.event.repository.private }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/download-artifact@v4
        with:
          name: image-files
          path: dist
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: release
      - name: Publish the image and the chart
        id: push
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          .ci/publish "ghcr.io/$GITHUB_REPOSITORY" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" >>"$GITHUB_OUTPUT"
      - name: Attest the image's provenance
        if: env.ATTEST == 'true'
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.push.outputs.image }}
          subject-digest: ${{ steps.push.outputs.image-digest }}
          push-to-registry: true
      - name: Attest the SBOM for amd64
        if: env.ATTEST == 'true'
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.push.outputs.image }}
          subject-digest: ${{ steps.push.outputs.image-digest }}
          sbom-path: dist/published/yakt_linux_amd64.spdx.json
          push-to-registry: true
      - name: Attest the SBOM for arm64
        if: env.ATTEST == 'true'
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.push.outputs.image }}
          subject-digest: ${{ steps.push.outputs.image-digest }}
          sbom-path: dist/published/yakt_linux_arm64.spdx.json
          push-to-registry: true
      - name: Attest the chart's provenance
        if: env.ATTEST == 'true'
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.push.outputs.chart }}
          subject-digest: ${{ steps.push.outputs.chart-digest }}
          push-to-registry: true
      - name: Attest the files' provenance
        if: env.ATTEST == 'true'
        uses: actions/attest@v4
        with:
          subject-path: |
            release/*
            dist/published/*
      - uses: actions/upload-artifact@v4
        with:
          name: published
          if-no-files-found: error
          path: dist/published

  publish:
    needs: [check, soak, qualify, build, registry]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - uses: actions/download-artifact@v4
        with:
          name: published
      - uses: actions/download-artifact@v4
        with:
          name: record
      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          TAG: ${{ github.ref_name }}
        run: |
          sha256sum --check checksums.txt
          notes="Before you upgrade, read the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$TAG/CHANGELOG.md)."
          flags=(--verify-tag --title "YAKt $TAG" --notes "$notes")
          [[ $TAG != *-* ]] || flags+=(--prerelease)
          gh release create "$TAG" "${flags[@]}" ./*
