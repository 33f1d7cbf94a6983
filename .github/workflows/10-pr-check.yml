# What `./inv test --all` runs, a job for each suite and each tested Consul, for every pull request.
name: check

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

# When the release calls this workflow, github.workflow is the release's name.
concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    name: ${{ matrix.task }}, Consul ${{ matrix.consul }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        task: [lint, verify, test.unit, test.package, test.smoke, test.install, test.attack, test.clients, test.repository, test.deploy, test.vm, test.image]
        # All but the first come only from HashiCorp's site. The tests marked needs_consul run with those.
        consul: ["1.14.11", "1.22.7", "2.0.4", "2.1.0"]
        exclude:
          - { task: lint, consul: "1.22.7" }
          - { task: lint, consul: "2.0.4" }
          - { task: lint, consul: "2.1.0" }
    env:
      XDG_CACHE_HOME: /var/tmp/cache
      CONSUL_DOCKER_HOST_TEST_CONSUL: ${{ matrix.consul }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The upgrade tests build earlier releases from their commits.
          fetch-depth: 0
      # Base images, fpm and Consul are keyed by content in this directory; this key only decides when it is saved again.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: ${{ matrix.task }}-${{ matrix.consul }}-${{ hashFiles('locks/test.txt', 'packaging/system-packages.toml', 'tests/support/**', 'packaging/consul_docker_host/testbed/**', 'packaging/testbed/**', 'packaging/consul_docker_host/testbed/**') }}
          restore-keys: ${{ matrix.task }}-${{ matrix.consul }}-
      # The tests get Vault and other clients with micromamba, which has to be on sudo's PATH.
      - if: matrix.task == 'test.clients'
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      # Root: the tests install system packages and make namespaces and base images. Linting needs none of that.
      - run: ${{ matrix.task != 'lint' && 'sudo --preserve-env=XDG_CACHE_HOME,CONSUL_DOCKER_HOST_TEST_CONSUL' || '' }} ./inv test --strict --suite "${TASK#test.}"
        env:
          TASK: ${{ matrix.task }}
      - run: sudo mkdir -p /var/tmp/cache && sudo chown -R "$USER" /var/tmp/cache
        if: always()

  # The other Pythons that a builder's machine may have. The jobs above have Ubuntu's own, which is 3.12.
  python:
    name: Python ${{ matrix.version }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        version: ["3.11", "3.13", "3.14"]
    env:
      XDG_CACHE_HOME: /var/tmp/cache
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: ${{ matrix.version }}
      # sudo has a PATH of its own, on which ./inv would find Ubuntu's.
      - run: sudo --preserve-env=XDG_CACHE_HOME env "PATH=$PATH" ./inv test.unit --strict

  build:
    name: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: ./inv build
      - run: cd dist && sha256sum --check SHA256SUMS
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: dist
