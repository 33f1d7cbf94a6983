# Images with the real tools of others: Packer validates the templates, mkosi and Podman build their images; ours of
# Debian 12 in their long form, a shard each night. 30-nightly-long.yml has those of Debian 13.
name: images

on:
  schedule:
    - cron: "17 4 * * *"
  workflow_dispatch:
  pull_request:
    paths: [packaging/images/**, packaging/consul_docker_host/image/**, .github/workflows/40-nightly-images.yml]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  packer:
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
      - name: Install Packer's plugins
        run: packer init packaging/images/packer
      - name: Validate the templates
        run: |
          packer validate -var "package=$(ls dist/consul-docker-host_*_all.deb)" \
              -var gcp_project=validate -var azure_resource_group=validate packaging/images/packer
      - run: packer fmt -check packaging/images/packer

  # A newer mkosi, and HashiCorp's package of Consul. The long tests use Debian 13's mkosi, and boot its disk.
  mkosi:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - run: ./inv build
      - name: Collect the packages
        run: |
          curl -fsSL https://apt.releases.hashicorp.com/gpg | sudo tee /usr/share/keyrings/hashicorp.asc >/dev/null
          echo "deb [signed-by=/usr/share/keyrings/hashicorp.asc] https://apt.releases.hashicorp.com trixie main" |
              sudo tee /etc/apt/sources.list.d/hashicorp.list
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends debian-archive-keyring
          mkdir -p packaging/images/mkosi/packages
          (cd packaging/images/mkosi/packages && apt-get download consul)
          cp dist/consul-docker-host_*_all.deb packaging/images/mkosi/packages/
      - name: Install mkosi
        run: pipx install "https://github.com/systemd/mkosi/archive/refs/tags/v27.1.tar.gz#sha256=$SHA256"
        env:
          SHA256: 33520d662e151d6c43e910c3840ac971fd6023e4488d9c10599e199a07f77d8b
      # The runner's own tools are too old for some steps of a build.
      - name: Build the image
        run: sudo "$(command -v mkosi)" --directory packaging/images/mkosi --tools-tree=yes build

  bootc:
    name: image mode on ${{ matrix.base }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        base: ["quay.io/fedora/fedora-bootc:44", "quay.io/centos-bootc/centos-bootc:stream10"]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - run: ./inv build
      - run: |
          curl -fsSL -o hashicorp.asc https://www.hashicorp.com/.well-known/pgp-key.txt
          ./inv consul --version 2.1.0 --hashicorp-key hashicorp.asc
          mkdir packaging/images/bootc/packages
          cp dist/consul-docker-host-[0-9]*.noarch.rpm dist/consul/consul-*.x86_64.rpm packaging/images/bootc/packages/
      - name: Build the image
        run: sudo podman build --build-arg "BASE=$BASE" --tag docker-host packaging/images/bootc
        env:
          BASE: ${{ matrix.base }}
      - name: Verify the package
        run: sudo podman run --rm docker-host rpm --verify consul-docker-host

  image:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 150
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
      # The tests get Terraform and the AWS client with micromamba.
      - run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      - run: |
          shard=$(($(date +%s) / 86400 % 4 + 1))
          sudo --preserve-env=XDG_CACHE_HOME,PYTEST_ADDOPTS env "PATH=$PATH" ./inv test --strict --long --suite image --shard "$shard/4"
        env:
          PYTEST_ADDOPTS: --suite=bookworm
