name: Test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 1 * * *"

permissions:
  contents: read

concurrency:
  group: test-${{ github.event_name }}-${{ github.head_ref && github.ref || github.sha }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ github.event_name == 'schedule' && 360 || 60 }}
    container:
      image: debian:12
      # Specs create namespaces and mounts, and need process 1 to reap orphans.
      options: --privileged --init
    steps:
      - name: Prepare the container
        run: |
          apt-get update
          apt-get install -y bzip2 ca-certificates git procps
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      # Without micromamba, types, actionlint and some platforms are skipped.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run
        if: github.event_name != 'schedule'
      - run: .ci/run --full
        if: github.event_name == 'schedule'
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: build/test

  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    continue-on-error: true # luaraft has never run on macOS
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: brew install luarocks libuv libmicrohttpd openssl@3 msgpack xxhash
      - run: luarocks --local make
      - run: luarocks --local install busted
      - run: PATH=$HOME/.luarocks/bin:$PATH scripts/platforms/exercise
