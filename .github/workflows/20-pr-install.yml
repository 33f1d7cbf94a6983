# The install scenarios on the official images of every distribution in packaging/testbed/distributions.toml, on amd64 and arm64.
name: install

on:
  pull_request:
    paths: ["files/**", "packaging/**", "tests/install/**", "tests/support/**", ".github/workflows/20-pr-install.yml"]
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

# When the release calls this workflow, github.workflow is the release's name.
concurrency:
  group: install-${{ github.ref }}
  cancel-in-progress: true

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      matrix: ${{ steps.read.outputs.matrix }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: read
        run: echo "matrix=$(PYTHONPATH=packaging python3 -m consul_docker_host.testbed.distributions)" >>"$GITHUB_OUTPUT"

  install:
    needs: list
    name: ${{ matrix.distro }} ${{ matrix.architecture }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix: ${{ fromJSON(needs.list.outputs.matrix) }}
    env:
      XDG_CACHE_HOME: /var/tmp/cache
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The upgrade tests build earlier releases from their commits.
          fetch-depth: 0
      # fpm and Consul are keyed by content in this directory; this key only decides when it is saved again.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: install-${{ matrix.architecture }}-${{ hashFiles('locks/test.txt', 'tests/support/**', 'packaging/consul_docker_host/testbed/**') }}
          restore-keys: install-${{ matrix.architecture }}-
      - run: sudo --preserve-env=XDG_CACHE_HOME ./inv test.install --strict --distro "$DISTRO" --args=--official
        env:
          DISTRO: ${{ matrix.distro }}
      - run: sudo mkdir -p /var/tmp/cache && sudo chown -R "$USER" /var/tmp/cache
        if: always()
