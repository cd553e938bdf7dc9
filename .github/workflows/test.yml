# Checked with actionlint, but not yet run on GitHub.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  shard:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: python:3.14-slim-bookworm
      # The tests of the sandbox, the hub and offline use create namespaces. --init reaps killed nodes.
      options: --privileged --init --shm-size=2g
    steps:
      - name: Install git, so that the checkout is a clone, and a library that Node.js needs
        run: apt-get -qq update && apt-get -qq install --yes --no-install-recommends ca-certificates git libatomic1
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Let root own the clone, and let the hub's test accounts create user namespaces
        run: |
          chown -R root: .
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          if [ -e "$setting" ]; then echo 0 >"$setting"; fi
      - name: Install Python 3.15, for the job that runs the quick tests
        if: matrix.shard == 1
        run: |
          python -m venv /opt/uv
          /opt/uv/bin/pip install --quiet --constraint constraints.txt uv
          /opt/uv/bin/uv python install 3.15
        env:
          UV_PYTHON_INSTALL_DIR: /opt/python
          UV_PYTHON_BIN_DIR: /usr/local/bin
      - run: .ci/run
        env:
          SHARD: ${{ matrix.shard }}
          QUICK: ${{ matrix.shard == 1 && '1' || '0' }} # only one job runs the quick tests and lint
          TEST_ARGS: --no-skips

  student-path:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: python .ci/student_path.py
      - if: runner.os == 'macOS'
        run: make test
