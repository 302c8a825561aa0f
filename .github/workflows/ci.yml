name: CI

on:
  push:
    branches: [main]
  pull_request:
  # Runs every seed and slow test, the nightly stages, and the audit, because new advisories appear without a commit.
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
          ${{ fromJSON(github.event_name == 'schedule' && '["simulation", "integration", "nightly", "kubernetes", "deployments", "fresh-seeds"]'
          || '["check", "unit", "cluster", "processes", "simulation", "integration"]') }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The tests of upgrades build the earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
      - if: contains(fromJSON('["integration", "nightly", "kubernetes", "deployments"]'), matrix.stage)
        uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - run: echo "$JAVA_HOME_25_X64/bin" >>"$GITHUB_PATH" && echo "JAVA_HOME=$JAVA_HOME_25_X64" >>"$GITHUB_ENV"
      # The installers of the integration tests need root.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
          ALL_TESTS: ${{ github.event_name == 'schedule' && '1' || '0' }}
          BASE_COMMIT: ${{ github.event.pull_request.base.sha || github.event.before }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: test-durations-${{ matrix.stage }}
          path: test-durations.log

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
      - run: npm ci
      - run: node tools/sbom.ts --audit
