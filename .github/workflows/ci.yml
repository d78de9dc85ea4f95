# Runs each stage of .ci/run on Debian, the tests in four parts, and the quick tests on other Node versions and platforms.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  stage:
    strategy:
      fail-fast: false
      matrix:
        stage:
          - tests --shard=1/4
          - tests --shard=2/4
          - tests --shard=3/4
          - tests --shard=4/4
          - gates
          - packaging
          - docs
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: node:24-bookworm
      # Tests mount volumes and create network namespaces.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests and the check of released programs read earlier releases.
          fetch-depth: 0
      # Git refuses a checkout that another user owns.
      - run: chown -R root:root .
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run ${{ matrix.stage }}

  quick:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { os: ubuntu-latest, node: '20.19' }
          - { os: ubuntu-latest, node: 22 }
          - { os: ubuntu-latest, node: 26 }
          - { os: ubuntu-latest, node: latest }
          - { os: macos-latest, node: 24 }
          - { os: windows-latest, node: 24 }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: ${{ matrix.node }}
          package-manager-cache: false
      # Node 20 has no node:sqlite.
      - if: matrix.node == '20.19'
        run: npm run setup && npm run setup:sqlite
      - run: npm test
