# syntax=docker/dockerfile:1

FROM rust:1.100-slim-bookworm AS build
# The bundled SQLite and librdkafka are written in C and need a compiler.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends g++ make pkg-config libssl-dev zlib1g-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /build
COPY . .
# The Cargo profile. `--build-arg PROFILE=quick` builds an unoptimised binary, for trying out a change to the image.
ARG PROFILE=release
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/build/target \
    cargo build --locked --profile "$PROFILE" --features kafka,oidc --bin belfry \
    && case "$PROFILE" in dev | test) folder=debug ;; *) folder="$PROFILE" ;; esac \
    && cp "target/$folder/belfry" /usr/local/bin/belfry

FROM debian:bookworm-slim
# Root certificates, for verifying mail servers and providers.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates libssl3 \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --system --uid 10001 --user-group --no-create-home --shell /usr/sbin/nologin belfry \
    && install -d -o belfry -g belfry -m 0700 /var/lib/belfry
COPY --from=build /usr/local/bin/belfry /usr/local/bin/belfry

# Belfry writes only to its store, so the root file system can be read-only. For belfry.env, see docs/deploy.md.
#   docker run --read-only -v belfry:/var/lib/belfry --env-file belfry.env -p 8090:8090 belfry
ENV BELFRY__HTTP__LISTEN=0.0.0.0:8090 \
    BELFRY__STORE__SQLITE__PATH=/var/lib/belfry/belfry.db
USER 10001:10001
WORKDIR /var/lib/belfry
VOLUME /var/lib/belfry
EXPOSE 8090
# On SIGTERM, in-flight calls get 25 s (`shutdown_grace`) to finish, so allow longer to stop (--stop-timeout 40).
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=10s --retries=3 CMD ["belfry", "health"]
ENTRYPOINT ["belfry"]
CMD ["serve"]
