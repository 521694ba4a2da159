# packaging/README.md describes what a tag publishes.
name: release

on:
  push:
    tags: ["v*"]

# Two releases must not decide at the same time which of them is stable.
concurrency: release

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  release:
    needs: test
    permissions:
      contents: write
      packages: write
    runs-on: ubuntu-24.04
    container: debian:12
    timeout-minutes: 180
    steps:
      - name: Install what the checkout and the upload need
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git python3 skopeo
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: packaging/publish.py build "$GITHUB_REF_NAME"
      - run: packaging/publish.py upload "$GITHUB_REF_NAME"
        env:
          GITHUB_TOKEN: ${{ secrets.GITHUB_TOKEN }}
          MK_SIGNING_KEY_PEM: ${{ secrets.MK_SIGNING_KEY_PEM }}
