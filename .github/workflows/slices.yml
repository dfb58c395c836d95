# Runs the gate and every slice of .ci/run on one commit, each on a machine of its own. The other workflows call it.
name: slices

on:
  workflow_call:
    inputs:
      new-seeds:
        description: Draw new seeds instead of those of the commit
        type: boolean
        default: false
      upgrade:
        description: Also upgrade a cluster of the previous release, and roll it back
        type: boolean
        default: false

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      slices: ${{ steps.list.outputs.slices }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: |
          slices=$(.ci/run --full --list | jq -cnR '[inputs | split(" ")[0]] - ["setup"] | unique')
          echo "slices=$slices" >> "$GITHUB_OUTPUT"

  slice:
    needs: list
    name: ${{ matrix.slice }}
    strategy:
      fail-fast: false
      matrix:
        slice: ${{ fromJSON(needs.list.outputs.slices) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # The tests install packages of Debian 12, and make mounts, network namespaces and control groups. A container
      # sees new loop devices only in the host's /dev.
      image: node:24-bookworm
      options: --privileged --init --cgroupns=host --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Prepare the machine
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends python3-venv
      - name: Run the slice
        env:
          NAME: ${{ matrix.slice }}
          NEW_SEEDS: ${{ inputs.new-seeds && 'yes' || '' }}
        run: .ci/run -k --slice "$NAME" ${NEW_SEEDS:+--new-seeds}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ matrix.slice }}-${{ github.run_attempt }}
          path: artifacts/ci

  upgrade:
    if: inputs.upgrade
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: node:24-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The previous release is built from its commit.
          fetch-depth: 0
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          make check-wasm upgrade-check
