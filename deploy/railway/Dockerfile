# Generated from the Dockerfile in the repository's root by scripts/railway-dockerfile. Do not edit.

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
RUN cargo build --locked --profile "$PROFILE" --features kafka,oidc --bin belfry \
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

# Railway sets PORT.
ENV BELFRY_FROM_ENV=true
ENV BELFRY__HTTP__LISTEN=0.0.0.0:8090 \
    BELFRY__STORE__SQLITE__PATH=/var/lib/belfry/belfry.db
USER 10001:10001
WORKDIR /var/lib/belfry
EXPOSE 8090
# On SIGTERM, in-flight calls get 25 s (`shutdown_grace`) to finish, so allow longer to stop (--stop-timeout 40).
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=10s --retries=3 CMD ["belfry", "health"]
ENTRYPOINT ["belfry"]
CMD ["serve"]
