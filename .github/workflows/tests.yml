# Runs the stages of every commit and those of the changed paths, or all stages once a week and on request. .ci/README.md lists them.
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

# The run of a push is never cancelled, because the next run does not look at its changes.
concurrency:
  group: tests-${{ github.event_name }}-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # .ci/run compares with an earlier commit
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      # Some tests run virtual time without root.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      # The tests use Debian's servers, and need namespaces, ptrace and FUSE. git accepts only a checkout that its user owns.
      - run: >-
          docker run --rm --init --privileged --shm-size 1g --env LANG=C.UTF-8 --volume "$PWD:/checkout:ro"
          --volume "$(command -v node):/usr/local/bin/node:ro" python:3.15-bookworm
          sh -c 'cp -r /checkout /gong && /gong/.ci/run "$@"' -
          ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '--all' ||
          format('--base {0}', github.event.pull_request.base.sha || github.event.before) }}
