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
      parts: migrations migration_orders offline_migrations combined releases versions platforms packages containers kubernetes
      seed: checked-in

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

  # Only this job may write, and it runs no code of the project or its dependencies.
  publish:
    needs: [check, soak, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          TAG: ${{ github.ref_name }}
        run: |
          sha256sum --check checksums.txt
          notes="Before you upgrade, read the [upgrade notes]($GITHUB_SERVER_URL/$GH_REPO/blob/$TAG/docs/reference/upgrade-notes.md)."
          flags=(--verify-tag --title "YAKt $TAG" --notes "$notes")
          [[ $TAG != *-* ]] || flags+=(--prerelease)
          gh release create "$TAG" "${flags[@]}" ./*
