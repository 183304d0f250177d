# Runs the stages of every commit and one turn, or all stages on request. CONTRIBUTING.md lists them.
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: tests-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Some tests run virtual time without root.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      # The tests use Debian's servers, and need namespaces, ptrace and FUSE. git accepts only a checkout that its user owns.
      - run: >-
          docker run --rm --init --privileged --shm-size 1g --env LANG=C.UTF-8 --volume "$PWD:/checkout:ro"
          buildpack-deps:bookworm-scm
          sh -c 'cp -r /checkout /gong && /gong/.ci/run ${{ github.event_name == 'workflow_dispatch' && '--all' || '' }}'
