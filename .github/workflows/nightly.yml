name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  run:
    strategy:
      fail-fast: false
      matrix:
        arguments:
          - verify
          - dist-test
          - planted-bugs
          - soak N=2000
          - sim-repeat
          - sim-faults SHARD=1/4
          - sim-faults SHARD=2/4
          - sim-faults SHARD=3/4
          - sim-faults SHARD=4/4
    uses: ./.github/workflows/make.yml
    with:
      arguments: ${{ matrix.arguments }}
