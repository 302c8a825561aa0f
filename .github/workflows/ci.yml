name: CI

on:
  push:
    branches: [main]
  pull_request:
  # Runs the nightly stage, and the audit, because new advisories appear without a commit.
  schedule:
    - cron: '17 4 * * *'

permissions:
  contents: read

jobs:
  stage:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        stage: >-
          ${{ fromJSON(github.event_name == 'schedule' && '["nightly"]'
          || '["check", "unit", "cluster", "processes", "simulation", "integration", "changed"]') }}
    steps:
      - uses: actions/checkout@v4
        with:
          # The tests of upgrades build the earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - if: contains(fromJSON('["integration", "changed", "nightly"]'), matrix.stage)
        uses: mamba-org/setup-micromamba@v2
      # The installers of the integration tests need root.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: test-durations-${{ matrix.stage }}
          path: test-durations.log

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm ci
      - run: npm audit --omit=dev
      - if: ${{ !cancelled() }}
        run: node tools/sbom.ts --audit
