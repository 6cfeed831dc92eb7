name: Fresh seeds

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  seeds:
    uses: ./.github/workflows/debian.yml
    with:
      name: fresh
      command: make test-long PART=fresh
