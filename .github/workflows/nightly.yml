name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  release-tier:
    uses: ./.github/workflows/ci.yml
    with:
      release: true
