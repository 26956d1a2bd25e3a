# Runs the gate and every part of make verify and make release-check, each on its own machine.
# Nightly runs and releases call it.
name: suites

on:
  workflow_call:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      targets: ${{ steps.list.outputs.targets }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "targets=$(make parts | jq --raw-input --null-input --compact-output '["ci", inputs]')" >>"$GITHUB_OUTPUT"

  run:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.list.outputs.targets) }}
    uses: ./.github/workflows/make.yml
    with:
      arguments: ${{ matrix.target }}
