# Two Belfry nodes that share one Redis, which syncs every write to disk before it replies, and one Postgres for
# finished records.
#
# First create .env, with the passwords and the encryption key, as in docs/deploy.md#run-with-docker-compose. Then:
#
#   docker compose up -d                      # 127.0.0.1:8090 and :8091
#   docker compose --profile observe up -d    # also starts Prometheus (:9090) and Grafana (:3000)
name: belfry

x-node: &node
  build: ../..
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Must exceed engine.shutdown_grace plus the time needed to record the interrupted calls.
  stop_grace_period: 40s
  environment:
    BELFRY_CONFIG: /etc/belfry/belfry.toml
    BELFRY_BOOTSTRAP_KEY: ${BELFRY_BOOTSTRAP_KEY:?32 to 128 characters, in .env}
    BELFRY__STORE__REDIS__PASSWORD: ${REDIS_PASSWORD:?in .env}
    BELFRY__HISTORY__PASSWORD: ${POSTGRES_PASSWORD:?in .env}
    BELFRY__ENCRYPTION__KEYS: ${BELFRY__ENCRYPTION__KEYS:?in .env, see docs/configuration.md#add-a-key-later}
    # Passed on if .env sets them.
    BELFRY__HISTORY__RECORDS:
    HTTPS_PROXY:
    HTTP_PROXY:
    NO_PROXY:
  volumes:
    - ./belfry.toml:/etc/belfry/belfry.toml:ro
  # With the Redis store, the only file that a node writes holds its own address, for `belfry health`.
  tmpfs:
    - /var/lib/belfry:uid=10001,gid=10001,mode=0700,size=1m
  depends_on:
    redis:
      condition: service_healthy
    # Nodes accept and send without Postgres, so they do not wait until it is healthy.
    postgres:
      condition: service_started

services:
  belfry-1:
    <<: *node
    ports: ["127.0.0.1:8090:8090"]

  belfry-2:
    <<: *node
    ports: ["127.0.0.1:8091:8090"]

  redis:
    image: redis:7.4-alpine
    restart: unless-stopped
    command: [redis-server, /etc/redis/redis.conf, --requirepass, "${REDIS_PASSWORD:?in .env}"]
    environment:
      REDISCLI_AUTH: ${REDIS_PASSWORD:?in .env}
    volumes:
      - ./redis.conf:/etc/redis/redis.conf:ro
      - redis:/data
    healthcheck:
      test: [CMD-SHELL, redis-cli ping | grep -q PONG]
      interval: 2s
      retries: 60

  postgres:
    image: postgres:17-alpine
    restart: unless-stopped
    shm_size: 256m
    environment:
      POSTGRES_USER: belfry
      POSTGRES_DB: belfry
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?in .env}
    volumes:
      - postgres:/var/lib/postgresql/data
    healthcheck:
      test: [CMD, pg_isready, --host=127.0.0.1, --username=belfry]
      interval: 5s
      retries: 24

  prometheus:
    profiles: [observe]
    image: prom/prometheus:v2.53.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ../prometheus:/etc/prometheus:ro
      - prometheus:/prometheus

  grafana:
    profiles: [observe]
    image: grafana/grafana:11.1.0
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana/datasource.yml:/etc/grafana/provisioning/datasources/belfry.yml:ro
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/belfry.yml:ro
      - ../grafana:/etc/grafana/belfry:ro

volumes:
  redis:
  postgres:
  prometheus:
