# Each night runs two shards of `./inv test --long` in turn, with the newest Consul, and the figures of a booted host.
# It also tries Debian unstable. A release runs all shards, and nothing else.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
    inputs:
      all:
        type: boolean
        required: true

permissions:
  contents: read

# When the release calls this workflow, github.workflow is the release's name.
concurrency:
  group: nightly-${{ github.ref }}
  cancel-in-progress: false

jobs:
  bench:
    if: github.ref_type != 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    env:
      XDG_CACHE_HOME: /var/tmp/cache
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version: "1.27"
          cache: false
      # Disks, images and Consul are keyed by content in this directory; this key only decides when it is saved again.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: vm-${{ hashFiles('locks/test.txt', 'packaging/system-packages.toml', 'tests/support/**', 'packaging/consul_docker_host/testbed/**') }}
          restore-keys: vm-
      # Root: disks are made by mmdebstrap, and system packages are installed.
      - run: sudo --preserve-env=XDG_CACHE_HOME env "PATH=$PATH" ./inv bench.host
      - run: sudo mkdir -p /var/tmp/cache && sudo chown -R "$USER" /var/tmp/cache
        if: always()

  unstable:
    if: github.ref_type != 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version: "1.27"
          cache: false
      # The test gets a Python for its container with micromamba.
      - run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      # Root: the system is made by mmdebstrap.
      - run: sudo env "PATH=$PATH" ./inv test.install --strict --long --story unstable

  long:
    name: long ${{ matrix.turn }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        turn: ${{ fromJSON(inputs.all && '[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]' || '[0, 1]') }}
    env:
      XDG_CACHE_HOME: /var/tmp/cache
      CONSUL_DOCKER_HOST_TEST_CONSUL: "2.1.0"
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
      # Images and Consul are keyed by content in this directory; this key only decides when it is saved again.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: long-${{ hashFiles('locks/test.txt', 'packaging/system-packages.toml', 'tests/support/**', 'packaging/consul_docker_host/testbed/**') }}
          restore-keys: long-
      # The tests get Nomad, Vault and other clients with micromamba.
      - run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      # Root: images are made by mmdebstrap, and system packages are installed.
      - run: |
          day=$(($(date +%s) / 86400))
          # A job of a release keeps its shard, also when it is repeated on another day.
          [ -z "$ALL" ] || day=0
          # A new seed of the simulation may find an old fault, which must not stop a release by chance.
          [ -n "$ALL" ] || export CONSUL_DOCKER_HOST_TEST_SEED=new
          shard=$(((2 * day + TURN) % 12 + 1))
          kept=XDG_CACHE_HOME,CONSUL_DOCKER_HOST_TEST_CONSUL,CONSUL_DOCKER_HOST_TEST_SEED
          sudo --preserve-env="$kept" env "PATH=$PATH" ./inv test --strict --long --shard "$shard/12"
        env:
          ALL: ${{ inputs.all && 'yes' || '' }}
          TURN: ${{ matrix.turn }}
      - run: sudo mkdir -p /var/tmp/cache && sudo chown -R "$USER" /var/tmp/cache
        if: always()
