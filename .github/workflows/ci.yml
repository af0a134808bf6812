name: CI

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
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      # The tests install packages of Debian 12.
      image: swift:6.3.1-bookworm
      # They mount disks, create network namespaces and run programs in /dev/shm. Detached servers need
      # an init process that reaps them.
      options: --privileged --init --tmpfs /dev/shm:exec,size=10g
      volumes:
        # The tests' files need a real file system, not the container's overlay.
        - /var/tmp
    steps:
      - uses: actions/checkout@v5
        with:
          # The released versions are built from their commits.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: .build/released
          # Each run adds the releases whose turn it is.
          key: released-${{ hashFiles('scripts/build-released.sh') }}-${{ github.sha }}
          restore-keys: released-${{ hashFiles('scripts/build-released.sh') }}-
      # Not in debian-packages.txt, where it would conflict with a Node.js of another origin.
      - run: apt-get update -qq && apt-get install -qq --no-install-recommends nodejs
      - run: .ci/run
