name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        tier:
          - default
          - api
          - channels
          - clients
          - compat
          - crash
          - dashboard
          - events
          - languages
          - lives
          - network
          - operations
          - partitions
          - recovery
          - simulation
          - stores
          - workflows
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The upgrade tests build the last release from the history.
          fetch-depth: 0
      - uses: ./.github/actions/debian
      - run: docker exec debian scripts/test ${{ matrix.tier }}
