# Looks for bugs that the seeds of the commits have missed. A failure prints the command that repeats it, with its seed.
name: nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/slices.yml
    with:
      new-seeds: true
      upgrade: true
