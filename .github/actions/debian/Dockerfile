# The system that the scripts expect. scripts/prepare installs the rest.

# Debian 12 has Node.js 18, and the project needs 26.
FROM node:26-bookworm-slim AS node
# scripts/prepare installs mdBook, Helm, Compose, actionlint and RabbitMQ 4 only if it finds micromamba.
FROM mambaorg/micromamba:2.3.2 AS micromamba

# The Debian release decides which glibc the published packages need. Keep it the same as in the project's Dockerfile.
FROM rust:1.95-bookworm
COPY --from=node /usr/local/bin/node /usr/local/bin/node
COPY --from=node /usr/local/lib/node_modules/npm /opt/npm
COPY --from=micromamba /bin/micromamba /usr/local/bin/micromamba
# The checkout belongs to the runner's user, so Git would refuse to read it as root.
# scripts/release/previous-release uses gh.
# hadolint ignore=DL3008
RUN node /opt/npm/bin/npm-cli.js install --global npm@12 \
    && rustup component add clippy rustfmt \
    && git config --system --add safe.directory /belfry \
    && apt-get update \
    && apt-get install -y --no-install-recommends gh \
    && rm -rf /var/lib/apt/lists/*

ENV CI=true \
    LANG=C.UTF-8 \
    CARGO_INCREMENTAL=0 \
    CARGO_TARGET_DIR=/target
WORKDIR /belfry
