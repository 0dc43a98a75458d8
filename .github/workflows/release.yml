# The checks and builds run side by side with a read-only token. Only `publish` can write, and it runs no project code.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with Cargo.toml
        run: |
          grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml ||
            { echo "The tag $GITHUB_REF_NAME does not match the version in Cargo.toml." >&2; exit 1; }

  test:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      - run: docker exec debian scripts/test --full

  upgrade:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # A previous release that has no package is built from the history.
          fetch-depth: 0
      - uses: ./.github/actions/debian
      - run: docker exec debian scripts/prepare
      - run: docker exec --env GH_TOKEN --env GH_REPO debian scripts/previous-release /target/previous/belfry
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
      - run: docker exec debian scripts/check-upgrade /target/previous/belfry

  packages:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      - run: docker exec debian scripts/prepare
      - run: docker exec debian scripts/package --out dist
      - run: docker exec debian scripts/check-package /target/release/belfry
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: dist

  image:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The runner has Buildah. The label links the published image to this repository.
      - name: Build and check the image
        run: |
          sudo BUILDAH_ISOLATION=chroot scripts/check-image \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          sudo buildah push localhost/belfry docker-archive:image.tar:localhost/belfry:latest
          sudo chown "$USER" image.tar
      - uses: actions/upload-artifact@v6
        with:
          name: image
          path: image.tar

  publish:
    needs: [test, upgrade, packages, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: dist
      - uses: actions/download-artifact@v7
        with:
          name: image
      - run: sha256sum --check SHA256SUMS
        working-directory: dist
      # The image goes first: pushing it can be repeated, and the release then never names a missing image.
      - name: Publish the image and the packages
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          tag="$GITHUB_REF_NAME"
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${tag#v}"
          docker load --input image.tar
          docker tag localhost/belfry:latest "$image"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$image"

          options=(--verify-tag --title "Belfry ${tag#v}")
          if [[ "$tag" == *-* ]]; then options+=(--prerelease); fi
          changelog="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$tag/CHANGELOG.md"
          gh release create "$tag" dist/* "${options[@]}" --notes "See the [changelog]($changelog). The image is \`$image\`."
