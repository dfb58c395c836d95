# Publishes the files of `make release` when a tag such as v1.2.3 is pushed. docs/internals/hacking.md#a-release has the steps.
name: release

on:
  push:
    tags: ['v*']

permissions: {}

jobs:
  tests:
    uses: ./.github/workflows/slices.yml
    permissions:
      contents: read
    with:
      upgrade: true

  # This job runs the code of dependencies, so it can only read the repository.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    container:
      # Both images and the Debian package are made of Debian 12. The build of an image mounts file systems.
      image: node:24-bookworm
      options: --privileged --init
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: |
          version=$(node --print 'require("./package.json").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "the tag is $GITHUB_REF_NAME, but package.json has the version $version" >&2
            exit 1
          fi
      - uses: azure/setup-helm@v4
      - name: Build the release, and test its files
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          DEBFULLNAME=$(git log -1 --format=%an) DEBEMAIL=$(git log -1 --format=%ae) make release-check
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: artifacts/release
          if-no-files-found: error

  publish:
    needs: [tests, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - name: Create the release page
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum --check --strict SHA256SUMS
          case $GITHUB_REF_NAME in *-*) prerelease=true ;; *) prerelease=false ;; esac
          changelog=$(printf '%s/' "$GITHUB_SERVER_URL" "$GITHUB_REPOSITORY" blob "$GITHUB_REF_NAME")CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$prerelease" \
            --title "s3d ${GITHUB_REF_NAME#v}" --notes "Read [the changelog]($changelog) before you upgrade." ./*
