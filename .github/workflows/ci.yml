name: CI

on: [push, pull_request]

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # The stages of .ci/run, side by side. Each stage builds what it needs.
  stage:
    strategy:
      fail-fast: false
      matrix:
        stage: [test, sources, offline, alone, simulations, together]
    uses: ./.github/workflows/debian.yml
    with:
      name: ${{ matrix.stage }}
      command: scripts/run-tests.sh packages ${{ matrix.stage }}

  # The README's two commands, on a minimal system of each architecture.
  readme:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    container:
      image: debian:forky-slim
      options: --privileged --init --shm-size 4g
    timeout-minutes: 45
    env:
      WERROR: 0 # As for a user, the warnings of another compiler are not errors.
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: scripts/cluster.sh up && scripts/cluster.sh clean
      - run: make test
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.runner }}
          path: build/*/log/
