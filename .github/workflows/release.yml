name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency: release-${{ github.ref }}

jobs:
  # This job runs the tests, so it gets no secret and no right to write.
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:12
      # Specs create namespaces and mounts, and need process 1 to reap orphans.
      options: --privileged --init
    steps:
      - name: Prepare the container
        run: |
          apt-get update
          apt-get install -y ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: scripts/setup all
      - run: scripts/release --dry-run "$GITHUB_REF_NAME"
      - run: scripts/test
      - uses: actions/upload-artifact@v4
        with:
          name: release-files
          path: build/release-files
          overwrite: true

  publish:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: release-files
          path: build/release-files
      - run: scripts/setup upload
      # The archive is first: the rock names it, and a moved tag fails here.
      - run: scripts/release --publish "$GITHUB_REF_NAME" archive
        env:
          GH_TOKEN: ${{ secrets.GITHUB_TOKEN }}
      - run: scripts/release --publish "$GITHUB_REF_NAME" rock
        env:
          LUAROCKS_API_KEY: ${{ secrets.LUAROCKS_API_KEY }}
      - run: scripts/release --publish "$GITHUB_REF_NAME" python
        env:
          PYPI_TOKEN: ${{ secrets.PYPI_TOKEN }}
      - run: scripts/release --publish "$GITHUB_REF_NAME" npm
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
      - run: scripts/release --publish "$GITHUB_REF_NAME" image
        env:
          IMAGE_TOKEN: ${{ secrets.GITHUB_TOKEN }}
