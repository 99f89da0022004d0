# The stages of .ci/run as parallel jobs. Each night, all that takes turns runs too.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

# .ci/run installs what it needs with the runner's conda and apt.
jobs:
  stages:
    name: ${{ matrix.stages }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - stages: lint site types
          - stages: released
          - stages: build
          - stages: tests
          - stages: ci
          - stages: shard
    env:
      ACCORDANT_TURN: ${{ github.event_name == 'schedule' && 'all' || github.run_number }}
      STAGES: ${{ matrix.stages }}
    steps:
      - uses: actions/checkout@v7
      - run: xargs .ci/run <<< "$STAGES"

  slow:
    name: shard-${{ matrix.shard }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32]
    steps:
      - uses: actions/checkout@v7
      - run: .ci/run shard-${{ matrix.shard }}
