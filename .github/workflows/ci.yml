name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: debian:12
      # The labs make network namespaces, load BPF programs, and leave their daemons for init to reap.
      options: --privileged --init --shm-size 4g
    steps:
      - name: Install git, without which the checkout has no history
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # lint needs the merge base, and the upgrade test builds the last release
          persist-credentials: false
      - name: Install micromamba, which provides Kubernetes and actionlint
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run
        env:
          ANANTA_LINT_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
