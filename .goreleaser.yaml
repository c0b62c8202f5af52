# Builds a release into dist/; see docs/install/package.md. Nothing here depends on the time or the machine, so
# two builds of one commit with one version of Go are identical.
version: 2
project_name: yakt

# goreleaser calls the commit "none" in a repository without a remote, and Go overlooks it in a
# worktree. So the program takes it from either.
snapshot:
  # Package managers sort this by the time of the commit, and before the release itself.
  version_template: 0.1.0-dev{{ if ne .FullCommit "none" }}.{{ .CommitTimestamp }}{{ end }}

builds:
  - main: ./cmd/yakt
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64, windows_amd64]
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -buildvcs=true]
    ldflags:
      - -s -w -X yakt/cmd/internal/version.released={{ .Version }}
      - '{{ if ne .FullCommit "none" }}-X yakt/cmd/internal/version.commit={{ .FullCommit }}{{ end }}'
    # Archives take the time of the binary from its file.
    mod_timestamp: '{{ if ne .FullCommit "none" }}{{ .CommitTimestamp }}{{ else }}1767225600{{ end }}'
    hooks:
      # dist/ must be empty until the builds begin. Each target writes the same files.
      pre:
        - go run -trimpath ./cmd/internal/release dist
        - sh -c "CGO_ENABLED=0 go run -trimpath -buildvcs=true ./cmd/yakt man > dist/yakt.1"

archives:
  - formats: [tar.gz]
    format_overrides:
      - {goos: windows, formats: [zip]}
    wrap_in_directory: true
    builds_info:
      owner: root
      group: root
      mode: 0755
      mtime: &time '{{ if ne .FullCommit "none" }}{{ .CommitDate }}{{ else }}2026-01-01T00:00:00Z{{ end }}'
    files:
      - src: "{LICENSE,README.md,CHANGELOG.md,SECURITY.md,CONTRIBUTING.md,compose.yaml,docs/**}"
        info: &archived {owner: root, group: root, mode: 0644, mtime: *time}
      - {src: dist/THIRD-PARTY.txt, strip_parent: true, info: *archived}
      - {src: dist/yakt.1, dst: man, strip_parent: true, info: *archived}
      - {src: cmd/internal/cli/completion/scripts/*, dst: completion, strip_parent: true, info: *archived}
      # Users copy this folder into their own modules.
      - {src: integration/yakttest/*.go, dst: yakttest, strip_parent: true, info: *archived}
      - src: dist/java-home/bin/java
        dst: java-home/bin
        strip_parent: true
        info: {owner: root, group: root, mtime: *time}

nfpms:
  - formats: [deb, rpm]
    file_name_template: "{{ .PackageName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    description: |-
      Controller for Apache Kafka brokers
      YAKt replaces Apache Kafka's KRaft controllers with one static binary.
    maintainer: The YAKt authors
    license: Apache-2.0
    section: net
    bindir: /usr/bin
    mtime: *time
    rpm: {buildhost: localhost}
    overrides:
      deb: {dependencies: [passwd], recommends: [ca-certificates]}
      rpm: {dependencies: [shadow-utils], recommends: [ca-certificates]}
    scripts:
      preinstall: docs/deploy/package/preinstall.sh
      postinstall: docs/deploy/package/postinstall.sh
      preremove: docs/deploy/package/preremove.sh
      postremove: docs/deploy/package/postremove.sh
    # The data directory is not among these, so no package manager ever removes it.
    contents:
      - src: docs/deploy/controller.properties
        dst: /etc/yakt/controller.properties
        type: config|noreplace
        file_info: {mode: 0640, group: yakt, mtime: *time}
      - src: docs/deploy/yakt.default
        dst: /etc/default/yakt
        type: config|noreplace
        file_info: {mode: 0640, group: yakt, mtime: *time}
      - src: docs/deploy/yakt.service
        dst: /usr/lib/systemd/system/yakt.service
        file_info: &packaged {mode: 0644, mtime: *time}
      - {src: docs/deploy/yakt-backup.service, dst: /usr/lib/systemd/system/yakt-backup.service, file_info: *packaged}
      - {src: docs/deploy/yakt-backup.timer, dst: /usr/lib/systemd/system/yakt-backup.timer, file_info: *packaged}
      - {src: LICENSE, dst: /usr/share/doc/yakt/copyright, file_info: *packaged}
      - {src: dist/THIRD-PARTY.txt, dst: /usr/share/doc/yakt/THIRD-PARTY.txt, file_info: *packaged}
      - {src: dist/yakt.1, dst: /usr/share/man/man1/yakt.1, file_info: *packaged}
      # The manual has the layout of the repository, so that its relative links resolve.
      - {src: docs/, dst: /usr/share/doc/yakt/docs, file_info: *packaged}
      - {src: README.md, dst: /usr/share/doc/yakt/README.md, file_info: *packaged}
      - {src: CHANGELOG.md, dst: /usr/share/doc/yakt/CHANGELOG.md, file_info: *packaged}
      - {src: SECURITY.md, dst: /usr/share/doc/yakt/SECURITY.md, file_info: *packaged}
      - {src: CONTRIBUTING.md, dst: /usr/share/doc/yakt/CONTRIBUTING.md, file_info: *packaged}
      - {src: LICENSE, dst: /usr/share/doc/yakt/LICENSE, file_info: *packaged}
      - {src: compose.yaml, dst: /usr/share/doc/yakt/compose.yaml, file_info: *packaged}
      # Playbooks copy the drop-in from this path.
      - {src: docs/deploy/take-over.conf, dst: /usr/share/doc/yakt/deploy/take-over.conf, file_info: *packaged}
      - src: cmd/internal/cli/completion/scripts/yakt.bash
        dst: /usr/share/bash-completion/completions/yakt
        file_info: *packaged
      - src: cmd/internal/cli/completion/scripts/yakt.fish
        dst: /usr/share/fish/vendor_completions.d/yakt.fish
        file_info: *packaged
      - src: cmd/internal/cli/completion/scripts/yakt.zsh
        dst: /usr/share/zsh/vendor-completions/_yakt
        file_info: *packaged
        packager: deb
      - src: cmd/internal/cli/completion/scripts/yakt.zsh
        dst: /usr/share/zsh/site-functions/_yakt
        file_info: *packaged
        packager: rpm

checksum:
  name_template: checksums.txt
  extra_files:
    - glob: dist/THIRD-PARTY.txt

changelog: {disable: true}
# Only .github/workflows/release.yml publishes, so that a build never does.
release: {disable: true}
