# The install scenarios on the official images of the distributions in packaging/testbed/distributions.toml, on amd64 and
# arm64. Each night runs the long form on four of them, in turn. A release runs the short form on all.
name: install

on:
  schedule:
    - cron: "47 1 * * *"
  workflow_dispatch:
    inputs:
      all:
        description: The short form on every distribution, in place of tonight's long ones
        type: boolean
        default: true
  workflow_call:
    inputs:
      all:
        type: boolean
        required: true

permissions:
  contents: read

# When the release calls this workflow, github.workflow is the release's name.
concurrency:
  group: install-${{ github.ref }}-${{ github.event_name }}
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
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - id: read
        run: echo "matrix=$(PYTHONPATH=packaging python3 -m consul_docker_host.testbed.distributions "$WHICH")" >>"$GITHUB_OUTPUT"
        env:
          WHICH: ${{ inputs.all && 'all' || 'tonight' }}

  install:
    needs: list
    name: ${{ matrix.distro }} ${{ matrix.architecture }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix: ${{ fromJSON(needs.list.outputs.matrix) }}
    env:
      XDG_CACHE_HOME: /var/tmp/cache
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The upgrade tests build the last release from its commit.
          fetch-depth: 0
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version: "1.27"
          cache: false
      # fpm and Consul are keyed by content in this directory; this key only decides when it is saved again.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: install-${{ matrix.architecture }}-${{ hashFiles('locks/test.txt', 'tests/support/**', 'packaging/consul_docker_host/testbed/**') }}
          restore-keys: install-${{ matrix.architecture }}-
      # The tests get Traefik, Vault and other programs with micromamba.
      - if: runner.arch == 'X64'
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      # The arm64 runners have no conda, so their summary lists the tests that need micromamba as not run.
      - run: >-
          sudo --preserve-env=XDG_CACHE_HOME env "PATH=$PATH" ./inv test.install --distro "$DISTRO" --args=--official
          ${{ runner.arch == 'X64' && '--strict' || '' }} ${{ !inputs.all && '--long' || '' }}
        env:
          DISTRO: ${{ matrix.distro }}
      - run: sudo mkdir -p /var/tmp/cache && sudo chown -R "$USER" /var/tmp/cache
        if: always()
