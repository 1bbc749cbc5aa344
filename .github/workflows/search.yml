name: Search

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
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
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: scripts/setup full
      - run: scripts/test --all build-gcc build-bugs build-asan build-fuzz
      # Each shard continues its records and corpus of the night before.
      - uses: actions/cache/restore@v4
        with:
          path: build/seeds
          key: seeds-${{ matrix.shard }}-${{ github.run_id }}
          restore-keys: seeds-${{ matrix.shard }}-
      - run: scripts/seeds --time 2h --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      - uses: actions/cache/save@v4
        if: always()
        with:
          path: build/seeds
          key: seeds-${{ matrix.shard }}-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: seeds-${{ matrix.shard }}
          path: build/seeds
