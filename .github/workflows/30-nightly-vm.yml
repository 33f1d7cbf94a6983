# The long forms of the suites, and the figures of the host; 40-nightly-images.yml has that of the images.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}
  cancel-in-progress: false

jobs:
  vm:
    name: ${{ matrix.task }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        task:
          - test --strict --long --suite vm --shard 1/10
          - test --strict --long --suite vm --shard 2/10
          - test --strict --long --suite vm --shard 3/10
          - test --strict --long --suite vm --shard 4/10
          - test --strict --long --suite vm --shard 5/10
          - test --strict --long --suite vm --shard 6/10
          - test --strict --long --suite vm --shard 7/10
          - test --strict --long --suite vm --shard 8/10
          - test --strict --long --suite vm --shard 9/10
          - test --strict --long --suite vm --shard 10/10
          - bench.host
    env:
      XDG_CACHE_HOME: /var/tmp/cache
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # Disks, images and Consul are keyed by content in this directory; this key only decides when it is saved again.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: vm-${{ hashFiles('locks/test.txt', 'packaging/system-packages.toml', 'tests/support/**', 'packaging/consul_docker_host/testbed/**') }}
          restore-keys: vm-
      # Root: disks are made by mmdebstrap, and system packages are installed.
      - run: sudo --preserve-env=XDG_CACHE_HOME ./inv ${{ matrix.task }}
      - run: sudo mkdir -p /var/tmp/cache && sudo chown -R "$USER" /var/tmp/cache
        if: always()

  suites:
    name: long ${{ matrix.shard }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16,
                17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32]
    env:
      XDG_CACHE_HOME: /var/tmp/cache
      # Some long tests need a newer Consul than the default.
      CONSUL_DOCKER_HOST_TEST_CONSUL: "1.22.7"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The upgrade tests build earlier releases from their commits.
          fetch-depth: 0
      # Images and Consul are keyed by content in this directory; this key only decides when it is saved again.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: long-${{ hashFiles('locks/test.txt', 'packaging/system-packages.toml', 'tests/support/**', 'packaging/consul_docker_host/testbed/**') }}
          restore-keys: long-
      # The tests get Nomad, Vault and other clients with micromamba, which has to be on sudo's PATH.
      - run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      # Root: images are made by mmdebstrap, and system packages are installed.
      - run: sudo --preserve-env=XDG_CACHE_HOME,CONSUL_DOCKER_HOST_TEST_CONSUL ./inv test --strict --long --suite "$SUITES" --shard "$SHARD"
        env:
          SUITES: unit,package,install,attack,clients,repository,deploy
          SHARD: ${{ matrix.shard }}/${{ strategy.job-total }}
      - run: sudo mkdir -p /var/tmp/cache && sudo chown -R "$USER" /var/tmp/cache
        if: always()
