# The usual entry points. CONTRIBUTING.md describes the tiers of tests.

# Releases are built without cgo. Building and testing in the same way avoids compiling zstd's C code.
export CGO_ENABLED := 0

# The tests of these packages start no node.
PACKAGES ?= ./records/... ./wire/... ./controller/... ./httpapi/...

# The sample of `make mutate`.
SEED ?= 1
SIZE ?= 40

.PHONY: help build test-unit test lint ci soak release mutate measure

help: ## List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-10s %s\n", $$1, $$2 }' Makefile

build: ## Build ./yakt
	go build ./cmd/yakt

test-unit: ## Run the quick tests of the libraries; PACKAGES=./cmd/... chooses others
	go test -short -vet=off $(PACKAGES)

test: ## Run the README's tests, including a quorum of three nodes
	go test ./...

lint: ## Run gofmt, go vet, staticcheck, deadcode and actionlint
	.ci/run lint

ci: ## Run the gate: everything that a change must pass
	.ci/run

soak: ## Run all that the gate leaves out, with a fresh seed; PARTS="raftlog hunt" chooses parts
	.ci/soak $(PARTS)

release: ## Build a release into dist/, with the newest patch of the Go version in go.mod
	.ci/release

mutate: ## Plant SIZE bugs, drawn by SEED, in the code that keeps data safe, and see which the tests catch
	go run ./integration/mutate -seed $(SEED) -size $(SIZE)

measure: ## Compare with Apache's controllers on loopback, and print the tables of docs/reference/performance.md
	@.ci/measure $(TABLES)
