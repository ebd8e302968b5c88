name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_call:
    inputs:
      release:
        description: Run the release tier, as for a tag
        type: boolean

permissions:
  contents: read

env:
  # Below the lanes' timeout-minutes, so that .ci/run stops a step that hangs and prints its log.
  CI_TIMEOUT: 60m
  TIER: ${{ (inputs.release || github.ref_type == 'tag') && 'release' || '' }}

# go.mod names the oldest Go that works. The current release has the security patches.
jobs:
  go:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      # Naming the shell turns on pipefail. A step that lacks a tool passes, so the log is checked too.
      - shell: bash
        run: |
          .ci/run ${TIER:+"$TIER"} go | tee "$RUNNER_TEMP/ci.log"
          ! grep -E '^(lint|packages): skipped: ' "$RUNNER_TEMP/ci.log"

  engines:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - uses: actions/setup-python@v6
        with:
          # The engines run under the first, and the last becomes python3.
          python-version: |
            3.11
            3.14
      - uses: mamba-org/setup-micromamba@v3 # installs the llama.cpp of the step e2e
      - shell: bash
        run: |
          .ci/run ${TIER:+"$TIER"} engines | tee "$RUNNER_TEMP/ci.log"
          ! grep -E '^(integrations|site|e2e|reference|launch|report): skipped: ' "$RUNNER_TEMP/ci.log"
      - if: env.TIER == 'release'
        uses: actions/upload-artifact@v6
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
    needs: [go, engines, vulnerabilities]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: make dist
      - uses: actions/upload-artifact@v6
        with:
          name: reprise-${{ github.ref_name }}
          path: dist
          if-no-files-found: error
