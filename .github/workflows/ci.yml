name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

# go.mod names the oldest Go that works. The current release has the security patches.
jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      # The step exhaustive tests the links and the examples of the pages.
      - run: .ci/run lint test exhaustive

  python:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      # Naming the shell turns on pipefail. A step that lacks a tool passes, so the last line is checked too.
      - shell: bash
        run: |
          .ci/run build integrations site packages | tee "$RUNNER_TEMP/ci.log"
          grep -q 'missing tools: none;' "$RUNNER_TEMP/ci.log"
      - uses: actions/upload-artifact@v6
        with:
          name: site
          path: bin/site
          if-no-files-found: error

  vulnerabilities:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...

  dist:
    if: github.ref_type == 'tag'
    needs: [check, python, vulnerabilities]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: make dist
      - uses: actions/upload-artifact@v6
        with:
          name: reprise-${{ github.ref_name }}
          path: dist
          if-no-files-found: error
