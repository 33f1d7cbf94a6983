# .github/workflows/cdh.yml: builds and tests your package; a tag such as v1.4.0 also publishes it as a release.
# For container images in a private registry, set the variables REGISTRY and REGISTRY_USER, and the secret REGISTRY_PASSWORD.
# To publish each tag in your apt repository, set the variable REPOSITORY_SITE, and the secrets REPOSITORY_KEY and REPOSITORY_SSH_KEY.
# To deploy each tag, set the variable DEPLOY_INVENTORY, and the secrets DEPLOY_SSH_KEY and DEPLOY_SECRETS.
# A hosted runner reaches private hosts only through a jump host or a VPN: see "Test and deploy from a pipeline" in the manual.
name: cdh

on:
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]
  # Distributions and Consul change even if your project does not.
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

env:
  CDH_SOURCE: "git+https://git.example.com/consul-docker-host.git@COMMIT"

jobs:
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      # Empty: the version in cdh.toml.
      VERSION: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
      WEEKLY: ${{ github.event_name == 'schedule' && 'yes' || '' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          lfs: true
          submodules: recursive
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - run: pip install "$CDH_SOURCE"
      - run: cdh build --version "$VERSION"
      - if: vars.REGISTRY != ''
        run: printenv PASSWORD | docker login --username "$USERNAME" --password-stdin "$REGISTRY"
        env:
          REGISTRY: ${{ vars.REGISTRY }}
          USERNAME: ${{ vars.REGISTRY_USER }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
      # If cdh.toml names archives in `images`, write them into images/, which the job `image` gets too:
      # - run: mkdir -p images && docker pull IMAGE && docker save --output images/NAME.tar IMAGE
      - run: cdh test --strict --version "$VERSION" --upgrade-from published --junit reports ${WEEKLY:+--drills}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: always()
        with:
          name: reports
          path: reports/TEST-*.xml
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        with:
          name: container-images
          path: images
          if-no-files-found: ignore
          retention-days: 3
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: dist

  image:
    if: github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      VERSION: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          lfs: true
          submodules: recursive
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      # Unlike a name, a pattern may match nothing.
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: container-images
          merge-multiple: true
          path: images
      - if: vars.REGISTRY != ''
        run: printenv PASSWORD | docker login --username "$USERNAME" --password-stdin "$REGISTRY"
        env:
          REGISTRY: ${{ vars.REGISTRY }}
          USERNAME: ${{ vars.REGISTRY_USER }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
      - run: |
          sudo apt-get update -qq
          sudo apt-get install -y -qq debian-archive-keyring dosfstools e2fsprogs fdisk mmdebstrap mtools ovmf qemu-system-x86 qemu-utils
      - run: pip install "consul-docker-host-builder[image] @ $CDH_SOURCE"
      - run: sudo "$(command -v cdh)" image --fresh --version "$VERSION"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: image
          path: dist/images
          retention-days: 14

  publish:
    if: github.ref_type == 'tag'
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      # A release has no directories, and GitHub would rename a file with ~ in its name.
      - run: |
          mkdir release
          find dist -type f | while read -r file; do cp "$file" "release/$(basename "$file" | tr '~' .)"; done
          cd release
          find . \( -name install.sh -o -name package.yaml \) -exec sed -Ei 's/((DEB|RPM)=[^~ ]*)~/\1./g' {} +
          rm SHA256SUMS && sums=$(sha256sum -- *) && echo "$sums" >SHA256SUMS
          case $(ls ../dist) in *~*) candidate=true ;; *) candidate=false ;; esac
          gh release create "$GITHUB_REF_NAME" --generate-notes --prerelease=$candidate ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

  repository:
    if: github.ref_type == 'tag' && vars.REPOSITORY_SITE != ''
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: repository
    concurrency:
      group: repository
      cancel-in-progress: false
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          lfs: true
          submodules: recursive
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq gpg gpg-agent rpm rsync
      - run: pip install "consul-docker-host-builder[repo] @ $CDH_SOURCE"
      # A release candidate, such as v1.4.0-rc1, goes to the channel testing.
      - run: |
          key=$(mktemp) && printenv REPOSITORY_KEY >"$key"
          eval "$(ssh-agent -s)" >/dev/null && trap 'rm "$key"; ssh-agent -k >/dev/null' EXIT
          printenv REPOSITORY_SSH_KEY | ssh-add -q -
          cdh repo --version "$GITHUB_REF_NAME" --key "$key" --site "$REPOSITORY_SITE"
        env:
          REPOSITORY_SITE: ${{ vars.REPOSITORY_SITE }}
          REPOSITORY_KEY: ${{ secrets.REPOSITORY_KEY }}
          REPOSITORY_SSH_KEY: ${{ secrets.REPOSITORY_SSH_KEY }}
          RSYNC_RSH: ssh -o UserKnownHostsFile=known_hosts

  deploy:
    if: github.ref_type == 'tag' && vars.DEPLOY_INVENTORY != ''
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    environment: production
    concurrency:
      group: deploy-production
      cancel-in-progress: false
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          lfs: true
          submodules: recursive
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      # The package that the job `package` has tested. Nothing is built again.
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - run: pip install "consul-docker-host-builder[deploy] @ $CDH_SOURCE"
      - run: |
          case $(ls dist) in *~*) echo "a release candidate is not deployed" && exit ;; esac
          if [ -n "$DEPLOY_SECRETS" ]; then printenv DEPLOY_SECRETS | base64 -d | tar -xz --no-same-owner; fi
          eval "$(ssh-agent -s)" >/dev/null && trap 'ssh-agent -k >/dev/null' EXIT
          printenv DEPLOY_SSH_KEY | ssh-add -q -
          cdh deploy --inventory "$DEPLOY_INVENTORY"
        env:
          DEPLOY_INVENTORY: ${{ vars.DEPLOY_INVENTORY }}
          DEPLOY_SECRETS: ${{ secrets.DEPLOY_SECRETS }}
          DEPLOY_SSH_KEY: ${{ secrets.DEPLOY_SSH_KEY }}
