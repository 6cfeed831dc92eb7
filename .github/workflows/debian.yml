# Runs one command on Debian testing, which has GCC 16.
name: Run on Debian

on:
  workflow_call:
    inputs:
      name:
        description: The name under which the cache and the logs of a failed run are kept
        type: string
        required: true
      command:
        type: string
        required: true

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: buildpack-deps:forky
      # The tests create network namespaces and mounts, keep their data in /dev/shm, and need killed daemons to be reaped.
      options: --privileged --init --shm-size 4g
    env:
      CCACHE_MAXSIZE: 500M
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build the previous release.
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: mount -o remount,exec /dev/shm # Otherwise the tests fall back to the slower disk.
      - if: inputs.name == 'rocksdb'
        uses: mamba-org/setup-micromamba@v2
      # The entries are named by their content, so the latest cache of any commit or job is safe to start from.
      - id: cache
        uses: actions/cache/restore@v4
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/gureum
          key: cache-${{ inputs.name }}-${{ github.sha }}
          restore-keys: |
            cache-${{ inputs.name }}-
            cache-
      - run: ${{ inputs.command }}
      - if: ${{ !cancelled() && github.event_name == 'push' && steps.cache.outputs.cache-hit != 'true' }}
        uses: actions/cache/save@v4
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/gureum
          key: cache-${{ inputs.name }}-${{ github.sha }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ inputs.name }}
          path: |
            build/*/log/
            build/fuzz/*_fuzz-*
