# Runs the randomized tests with new seeds, a sample of the mutants and an audit of the dependencies every night.
# A failed test prints its replay command.
name: Soak

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    container:
      image: node:24-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - run: chown -R root:root .
      - run: .ci/run setup
      - run: npm run soak -- 120m

  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 24
          package-manager-cache: false
      - run: npm run setup
      - run: node scripts/packaging/audit.mjs

  mutants:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: node:24-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - run: chown -R root:root .
      - run: .ci/run setup
      - run: npm run mutants -- --first --seed "$GITHUB_RUN_ID" --budget 900
