name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # New versions of Rust add lints, so this job uses a fixed one. A rust-toolchain.toml would impose it on users too.
  lint:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      RUSTUP_TOOLCHAIN: "1.100.1"
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy --component rustfmt
      - uses: Swatinem/rust-cache@v2
      - run: .ci/lint

  # Only root can create the network namespaces in which mDNS is tested, and `.ci/test` installs its tools on Debian.
  # This job has the oldest Rust that kadscope supports, and those for macOS and Windows have the newest.
  linux:
    runs-on: ubuntu-latest
    container:
      image: rust:1.100-trixie
      options: --privileged --init
    # This is three times what the script takes on two cores without a cache.
    timeout-minutes: 120
    env:
      KADSCOPE_REQUIRE_LAN: "1"
    steps:
      - uses: actions/checkout@v7
      # The checkout belongs to the runner's user, so git would refuse it as root.
      - run: git config --global --add safe.directory '*'
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: Swatinem/rust-cache@v2
      - run: .ci/test

  macos:
    runs-on: macos-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install stable --profile minimal
      - run: rustup default stable
      - uses: Swatinem/rust-cache@v2
      - run: .ci/test

  # This job leaves out the slow tests, and those that need a pseudo-terminal, signals or Unix sockets.
  windows:
    runs-on: windows-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install stable --profile minimal
      - run: rustup default stable
      - uses: Swatinem/rust-cache@v2
      - run: cargo test --locked
