name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The programs need at least the glibc of this system, and the image gets its libraries.
    container: swift:6.3.1-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --global --add safe.directory '*'
      - run: apt-get update -qq && apt-get install -qq --no-install-recommends ca-certificates dpkg-dev liblua5.1-0 libssl3
      - run: scripts/package.sh --release --output packages
      - name: Check that the tag names this version
        run: test "v$(dpkg-deb --field packages/*.deb Version)" = "$GITHUB_REF_NAME"
      - run: scripts/image.sh --output "packages/shardkv-${GITHUB_REF_NAME#v}-image-amd64.tar" packages/*.deb
      - run: cd packages && sha256sum shardkv* >SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: packages
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: packages
      # A draft, so that somebody reads its notes before it is public.
      - run: gh release create "$GITHUB_REF_NAME" packages/* --draft --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
