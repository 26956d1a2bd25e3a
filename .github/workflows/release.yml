name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        target: [ci, verify, dist-test]
    uses: ./.github/workflows/make.yml
    with:
      arguments: ${{ matrix.target }}

  build:
    uses: ./.github/workflows/make.yml
    with:
      arguments: >-
        dist VERSION=${{ github.ref_name }}
        RELEASES=${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}
      artifact: .cache/dist

  # A separate job, so that no test or build tool runs with write access.
  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: output
          path: .cache/dist
      - run: make publish VERSION="$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
