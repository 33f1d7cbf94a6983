# What `./inv test --all` runs, in shards, with the oldest and the newest Consul, for every pull request.
name: check

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
    inputs:
      consul:
        description: The versions of Consul, as a JSON list
        type: string
        required: true

permissions:
  contents: read

# When the release calls this workflow, github.workflow is the release's name.
concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    name: shard ${{ matrix.shard }}, Consul ${{ matrix.consul }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
        # Versions after 1.14.11 come only from HashiCorp's site. The tests marked needs_consul run with those.
        consul: ${{ fromJSON(inputs.consul || '["1.14.11", "2.1.0"]') }}
    env:
      XDG_CACHE_HOME: /var/tmp/cache
      CONSUL_DOCKER_HOST_TEST_CONSUL: ${{ matrix.consul }}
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
      # Base images, fpm and Consul are keyed by content in this directory; this key only decides when it is saved again.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: check-${{ matrix.shard }}-${{ matrix.consul }}-${{ hashFiles('locks/test.txt', 'packaging/system-packages.toml', 'tests/support/**', 'packaging/consul_docker_host/testbed/**', 'packaging/testbed/**') }}
          restore-keys: check-${{ matrix.shard }}-${{ matrix.consul }}-
      # The tests get Traefik, Vault and other programs with micromamba.
      - run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      # Root: the tests install system packages and make namespaces and base images.
      # sudo has a PATH of its own, on which ./inv would find Ubuntu's older Python and Go.
      - run: sudo --preserve-env=XDG_CACHE_HOME,CONSUL_DOCKER_HOST_TEST_CONSUL env "PATH=$PATH" ./inv test --strict --all --shard "$SHARD/4"
        env:
          SHARD: ${{ matrix.shard }}
      - run: sudo mkdir -p /var/tmp/cache && sudo chown -R "$USER" /var/tmp/cache
        if: always()

  build:
    name: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - run: ./inv build
      - run: cd dist && sha256sum --check SHA256SUMS
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: dist
