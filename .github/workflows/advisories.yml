name: advisories

# An advisory can appear without any change to the code, so this check runs on a schedule and never blocks a merge.
on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install stable --profile minimal
      - run: cargo +stable install --locked cargo-audit
      - run: cargo +stable audit
