# A release of Consul, by default the newest: the drills of `cdh test`, and the tests of docs/dev/consul-internals.md.
name: consul

on:
  schedule:
    - cron: "43 4 * * 1"
  workflow_dispatch:
    inputs:
      version:
        description: A release such as 2.0.4, a series such as 2.0, or latest
        type: string
        default: latest
  workflow_call:
    inputs:
      version:
        type: string
        default: latest

permissions:
  contents: read

# When the release calls this workflow, github.workflow is the release's name.
concurrency:
  group: consul-${{ github.ref }}-${{ inputs.version || 'latest' }}
  cancel-in-progress: false

jobs:
  consul:
    name: Consul ${{ inputs.version || 'latest' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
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
      # Base images, fpm and Consul are keyed by content in this directory; this key only decides when it is saved again.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: /var/tmp/cache/consul-docker-host
          key: consul-${{ hashFiles('locks/test.txt', 'packaging/system-packages.toml', 'tests/support/**', 'packaging/consul_docker_host/testbed/**', 'packaging/testbed/**') }}
          restore-keys: consul-
      # Root: the tests install system packages and make namespaces and base images.
      - run: sudo --preserve-env=XDG_CACHE_HOME env "PATH=$PATH" ./inv test.consul --consul "$CONSUL"
        env:
          CONSUL: ${{ inputs.version || 'latest' }}
      - run: sudo mkdir -p /var/tmp/cache && sudo chown -R "$USER" /var/tmp/cache
        if: always()
