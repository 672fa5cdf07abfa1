name: release

# A tag such as v0.2.0 builds the program for each system, and publishes a release with all archives and checksums.
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  notices:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: cargo install --locked --features cli cargo-about
      - name: Collect the license notices of the dependencies
        run: |
          cargo about generate --locked --fail --features jemalloc --config .github/notices/about.toml \
            --output-file THIRD-PARTY-NOTICES.txt .github/notices/template.hbs
          # The jemalloc crate contains a C library with a license of its own.
          { printf '\n\njemalloc\n\n'; cat ~/.cargo/registry/src/*/tikv-jemalloc-sys-*/jemalloc/COPYING; } >> THIRD-PARTY-NOTICES.txt
      - uses: actions/upload-artifact@v7
        with:
          name: notices
          path: THIRD-PARTY-NOTICES.txt

  build:
    needs: notices
    strategy:
      matrix:
        include:
          # A binary needs the glibc that it was built with or a later one, so Linux builds run in an older container.
          # AlmaLinux 8 has glibc 2.28, and is supported until 2029.
          - { os: ubuntu-24.04, container: "almalinux:8", target: x86_64-unknown-linux-gnu }
          - { os: ubuntu-24.04-arm, container: "almalinux:8", target: aarch64-unknown-linux-gnu }
          - { os: macos-latest, target: aarch64-apple-darwin }
          - { os: macos-latest, target: x86_64-apple-darwin }
          - { os: windows-latest, target: x86_64-pc-windows-msvc }
    runs-on: ${{ matrix.os }}
    container: ${{ matrix.container }}
    timeout-minutes: 90
    defaults:
      run:
        shell: bash
    env:
      TARGET: ${{ matrix.target }}
      NAME: kadscope-${{ matrix.target }}
    steps:
      - name: Install the build tools in the container
        if: matrix.container
        run: |
          dnf install -y diffutils file findutils gcc git gzip make tar
          curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs | sh -s -- -y --default-toolchain none
          echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
      - uses: actions/checkout@v7
      - run: rustup toolchain install stable --profile minimal --target "$TARGET"
      - run: rustup default stable
      - name: Build
        run: |
          # jemalloc otherwise takes the page size of this machine; some ARM systems have pages of 64 KiB
          if [ "$TARGET" = aarch64-unknown-linux-gnu ]; then export JEMALLOC_SYS_WITH_LG_PAGE=16; fi
          cargo build --release --locked --features jemalloc --target "$TARGET"
      - name: Check that the program needs no C runtime DLL
        if: runner.os == 'Windows'
        run: if grep -qai vcruntime140.dll "target/$TARGET/release/kadscope.exe"; then exit 1; fi
      - uses: actions/download-artifact@v8
        with:
          name: notices
      - name: Pack the program with its licenses
        run: |
          mkdir "$NAME" archives
          program=kadscope
          if [ "$RUNNER_OS" = Windows ]; then program=kadscope.exe; fi
          cp "target/$TARGET/release/$program" README.md LICENSE-APACHE LICENSE-MIT THIRD-PARTY-NOTICES.txt "$NAME"
          if [ "$RUNNER_OS" = Windows ]; then 7z a "archives/$NAME.zip" "$NAME"; else tar czf "archives/$NAME.tgz" "$NAME"; fi
      - uses: actions/upload-artifact@v7
        with:
          name: archive-${{ matrix.target }}
          path: archives/*

  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: archive-*
          merge-multiple: true
      - run: sha256sum kadscope-* > SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes kadscope-* SHA256SUMS
