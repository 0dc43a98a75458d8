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
      - uses: actions/checkout@v7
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
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      - run: docker exec debian scripts/test --full

  upgrade:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # A previous release that has no package is built from the history.
          fetch-depth: 0
      - uses: ./.github/actions/debian
      - run: docker exec debian scripts/prepare
      - run: docker exec --env GH_TOKEN --env GH_REPO debian scripts/release/previous-release /target/previous/belfry
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
      - run: docker exec debian scripts/check-upgrade /target/previous/belfry

  packages:
    needs: version
    strategy:
      matrix:
        arch: [amd64, arm64]
    runs-on: ${{ matrix.arch == 'arm64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      # The container has the compilers. scripts/check/package also needs these two, but none of the test servers.
      - run: docker exec debian sh -c 'apt-get update && apt-get install -y --no-install-recommends shellcheck systemd'
      - run: docker exec debian scripts/package --out dist
      - run: docker exec debian scripts/check/package /target/release/belfry
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.arch }}
          path: dist

  clients:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      - run: docker exec debian scripts/release/package-clients dist
      - run: docker exec debian sh -c 'cd dist && sha256sum belfry* >SHA256SUMS'
      - uses: actions/upload-artifact@v7
        with:
          name: packages-clients
          path: dist

  image:
    needs: version
    strategy:
      matrix:
        arch: [amd64, arm64]
    runs-on: ${{ matrix.arch == 'arm64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: command -v buildah || { sudo apt-get update && sudo apt-get install -y buildah; }
      # The label links the published image to this repository.
      - name: Build and check the image
        run: |
          sudo BUILDAH_ISOLATION=chroot scripts/check/image \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          sudo buildah push localhost/belfry docker-archive:image.tar:localhost/belfry:latest
          sudo chown "$USER" image.tar
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.arch }}
          path: image.tar

  publish:
    needs: [test, upgrade, packages, clients, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      # Each artifact gets a folder with its name.
      - uses: actions/download-artifact@v8
      - name: Collect the packages
        run: |
          mkdir dist
          mv packages-*/belfry* dist/
          cat packages-*/SHA256SUMS >dist/SHA256SUMS
          cd dist
          sha256sum --check SHA256SUMS
      # The image goes first: pushing it can be repeated, and the release then never names a missing image.
      - name: Publish the image and the packages
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          tag="$GITHUB_REF_NAME"
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${tag#v}"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for arch in amd64 arm64; do
            docker load --input "image-$arch/image.tar"
            docker tag localhost/belfry:latest "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"

          options=(--verify-tag --title "Belfry ${tag#v}")
          if [[ "$tag" == *-* ]]; then options+=(--prerelease); fi
          changelog="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$tag/CHANGELOG.md"
          gh release create "$tag" dist/* "${options[@]}" --notes "See the [changelog]($changelog). The image is \`$image\`."
