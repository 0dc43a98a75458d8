# The system that the scripts expect. scripts/prepare installs the rest.

# Debian 12 has Node.js 18, and the project needs 26.
FROM node:26-bookworm-slim AS node
# Its Go and Maven are too old as well.
FROM golang:1.27-bookworm AS go
FROM maven:3.10 AS maven
# scripts/prepare installs mdBook, Helm, Compose, actionlint and RabbitMQ 4 only if it finds micromamba.
FROM mambaorg/micromamba:2.9.0 AS micromamba

# The Debian release decides which glibc the published packages need. Keep it the same as in the project's Dockerfile.
FROM rust:1.100-bookworm
COPY --from=node /usr/local/bin/node /usr/local/bin/node
COPY --from=node /usr/local/lib/node_modules/npm /opt/npm
COPY --from=go /usr/local/go /usr/local/go
COPY --from=maven /usr/share/maven /opt/maven
COPY --from=micromamba /bin/micromamba /usr/local/bin/micromamba
# /opt/conda/bin stays off the PATH, so that its OpenSSL and other tools do not hide Debian's.
RUN micromamba create --quiet --yes --prefix /opt/conda --channel conda-forge python=3.15 openjdk=25 \
    && micromamba clean --all --yes \
    && ln -s /opt/conda/bin/python3 /opt/conda/bin/python3.15 /usr/local/bin/
ENV JAVA_HOME=/opt/conda/lib/jvm \
    PATH=/opt/conda/lib/jvm/bin:/opt/maven/bin:/usr/local/go/bin:$PATH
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
