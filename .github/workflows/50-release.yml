# A tag, which `./inv release` pushes: the packages and the builder's wheel and sdist are built on two runners, compared
# byte for byte, attested, and published with the notes of CHANGELOG.md. The packages are also signed into the repository
# on GitHub Pages, and installed from there. Nothing is published until the tests have passed with every Consul, also the
# newest, on every distribution, and in their long form. docs/dev/releasing.md has what it needs.
name: release

on:
  push:
    tags: ["v*"]

permissions: {}

# A second release adds to the repository of the first.
concurrency:
  group: ${{ github.workflow }}
  cancel-in-progress: false

env:
  PAGES_URL: https://${{ github.repository_owner }}.github.io/${{ github.event.repository.name }}

jobs:
  check:
    uses: ./.github/workflows/10-pr-check.yml # zizmor: ignore[self-repository] actionlint refuses the newer form
    with:
      consul: '["1.14.11", "1.22.7", "2.0.4", "2.1.0"]'
    permissions:
      contents: read

  distributions:
    uses: ./.github/workflows/20-distributions.yml # zizmor: ignore[self-repository] actionlint refuses the newer form
    with:
      all: true
    permissions:
      contents: read

  # Most tests of upgrades, data and secrets are long ones. All long tests run, so that a new one cannot be forgotten.
  long:
    uses: ./.github/workflows/30-nightly-long.yml # zizmor: ignore[self-repository] actionlint refuses the newer form
    with:
      all: true
    permissions:
      contents: read

  consul:
    uses: ./.github/workflows/45-weekly-consul.yml # zizmor: ignore[self-repository] actionlint refuses the newer form
    permissions:
      contents: read

  build:
    name: build ${{ matrix.copy }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
    strategy:
      matrix:
        # Also the name of the directory, which must not matter.
        copy: [one, another]
    defaults:
      run:
        working-directory: ${{ matrix.copy }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          path: ${{ matrix.copy }}
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - run: |
          ./inv release.addresses
          set -- --set "repository.url=$PAGES_URL" --set repository.key_file=packaging/archive.asc
          ./inv build --backend nfpm "$@"
          ./inv release.sbom "$@"
          ./inv release.notes --version "$GITHUB_REF_NAME" >dist/notes.md
          .venv/bin/pip install --require-hashes --no-deps -r locks/lock.txt
          .venv/bin/uv build --build-constraints locks/test.txt --require-hashes --no-create-gitignore
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist-${{ matrix.copy }}
          path: ${{ matrix.copy }}/dist
          if-no-files-found: error

  compare:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      attestations: write
      id-token: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: dist-*
      - run: diff --recursive dist-one dist-another
      - run: sha256sum --check SHA256SUMS
        working-directory: dist-one
      - uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        with:
          subject-path: dist-one/consul?docker?host*

  repository:
    needs: [compare, check, distributions, long, consul]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version: "3.15"
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist-one
          path: dist
      - run: |
          gh auth setup-git
          .ci/pages load
        env:
          GH_TOKEN: ${{ github.token }}
      - run: |
          umask 077
          printf '%s\n' "$ARCHIVE_KEY" >"$RUNNER_TEMP/archive.key"
          ./inv repo --key "$RUNNER_TEMP/archive.key" \
              --set "repository.url=$PAGES_URL" --set repository.key_file=packaging/archive.asc
          rm "$RUNNER_TEMP/archive.key"
        env:
          ARCHIVE_KEY: ${{ secrets.ARCHIVE_KEY }}
      - run: .ci/pages save "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with:
          path: dist/repository

  pages:
    needs: repository
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      id-token: write
      pages: write
    # This environment needs a rule that admits the tags v*: see docs/dev/releasing.md.
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0

  install:
    needs: pages
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: sudo .ci/install "$PAGES_URL" "${GITHUB_REF_NAME#v}"

  publish:
    needs: install
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist-one
          path: dist
      - run: |
          sha256sum consul?docker?host* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag \
              --title "${GITHUB_REF_NAME#v}" --notes-file notes.md consul?docker?host* SHA256SUMS
        working-directory: dist
        env:
          GH_TOKEN: ${{ github.token }}
