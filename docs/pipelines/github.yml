# Copy to .github/workflows/test.yml
name: test

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

jobs:
  quick:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      XDG_CACHE_HOME: /var/tmp/cache
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: quick-${{ hashFiles('locks/test.txt', 'tests/support/**') }}
          restore-keys: quick-
      - run: sudo --preserve-env=XDG_CACHE_HOME ./inv test --strict --quick --junit reports
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: always()
        with:
          name: reports-quick
          path: reports/TEST-*.xml
      # The cache's own step runs as this user.
      - run: sudo chown -R "$USER" /var/tmp/cache
        if: always()

  shard:
    needs: quick
    name: shard ${{ matrix.shard }} of 4
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    env:
      XDG_CACHE_HOME: /var/tmp/cache
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The upgrade tests build earlier releases from their commits.
          fetch-depth: 0
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: shard-${{ matrix.shard }}-${{ hashFiles('locks/test.txt', 'tests/support/**', 'tests/times.toml') }}
          restore-keys: shard-${{ matrix.shard }}-
      # The tests get Vault and other clients with micromamba, which has to be on sudo's PATH.
      - run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      - run: sudo --preserve-env=XDG_CACHE_HOME ./inv test --strict --shard ${{ matrix.shard }}/4 --junit reports
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: always()
        with:
          name: reports-${{ matrix.shard }}
          path: reports/TEST-*.xml
      - run: sudo --preserve-env=XDG_CACHE_HOME ./inv cache --prune
      - run: sudo chown -R "$USER" /var/tmp/cache
        if: always()
