# Publishes the packages of a release tag, with provenance, as their trusted publisher: npm needs no token.
# After a failure, start it again on the same tag. CONTRIBUTING.md lists the steps that come first.
name: Publish

on: workflow_dispatch

permissions:
  contents: read
  id-token: write

concurrency: publish

jobs:
  publish:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment: npm
    steps:
      - if: github.ref_type != 'tag'
        run: echo '::error::Start this workflow on a release tag.' && exit 1
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          # Trusted publishing needs npm 11.5.1 or later.
          node-version: 24
          package-manager-cache: false
      - run: npm run setup
      - run: npm run pack -- --for-registry
      - run: QUORATE_PACKED="$PWD/packed" npm run pack-check
      - run: npm run publish-packed
