# Runs make on Debian with the test tools installed. The other workflows call this one.
name: make

on:
  workflow_call:
    inputs:
      arguments:
        description: Targets and variables for make, separated by spaces
        type: string
        required: true
      artifact:
        description: Directory to upload as the artifact "output"
        type: string
        default: ""

permissions:
  contents: read

jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 240 # make verify, after the tools are installed and built
    container:
      image: golang:1.26-bookworm
      # The tests create namespaces and loop devices, and orphan etcd processes that init must reap.
      options: --privileged --init --volume /dev:/dev
    env:
      # The workspace belongs to the runner's user, but the container runs as root.
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the previous release is built from the history
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - if: inputs.arguments != 'ci' # the gate installs the few tools that it needs
        run: .ci/install
      - name: make ${{ inputs.arguments }}
        run: |
          # shellcheck disable=SC2086 # one argument per word
          make $ARGUMENTS
        env:
          ARGUMENTS: ${{ inputs.arguments }}
      - if: inputs.artifact != ''
        uses: actions/upload-artifact@v4
        with:
          name: output
          path: ${{ inputs.artifact }}
          include-hidden-files: true
          if-no-files-found: error
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ job.check_run_id }}
          path: |
            .cache/logs
            .cache/soak
          include-hidden-files: true
          if-no-files-found: ignore
