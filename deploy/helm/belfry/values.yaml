image:
  # Required. The image's name without its tag: a release's, or one that you built from the Dockerfile and pushed.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Number of nodes when autoscaling is off. Every node runs all roles.
replicas: 2

redis:
  # Required. redis://…, redis+sentinel://… or redis+cluster://…, without a password. The chart does not install Redis.
  url: ""
  # store.redis.durability, if not the default (docs/configuration.md#durability).
  durability: ""
  # Only for a service that has no append-only file (docs/redis.md#persistence).
  allowSnapshots: false

# Moves finished records from Redis to Postgres (docs/history.md), which saves about 95% of Redis's memory.
history:
  # postgres://user@host/database, without a password. Empty keeps records in Redis. The chart does not install Postgres.
  url: ""
  # To add history to a running installation, upgrade once with false, so that every pod has the URL before a record moves.
  moveRecords: true
  # Keeps workflow runs and inboxes in Postgres too. Recommended for a new installation; an existing one must stop first
  # (docs/history.md#workflows-and-inboxes).
  records: false

# Addresses or networks of your ingress controller or load balancer, such as ["10.0.0.0/8"]. Their X-Forwarded-For header
# tells the dashboard's sign-in throttling one client from another.
trustedProxies: []

# A Secret that you create. Each key is mounted as a file in /run/secrets/belfry, for the *_file keys in `config`.
secret:
  # Required. The name of the Secret.
  name: ""
  # The Secret key that holds BELFRY_BOOTSTRAP_KEY (32 to 128 characters).
  bootstrapKey: bootstrap-key
  # The Secret key that holds the encryption keys, one per line. Set it in production: without a key, Postgres cannot restore
  # a Redis that has lost its data. An existing installation must stop first
  # (docs/configuration.md#add-a-key-later).
  encryptionKeys: ""
  # The Secret key that holds the Redis password. Leave it empty if Redis has no password.
  redisPassword: ""
  # The Secret keys that hold the history database's password and its root certificates (PEM). Both are optional.
  historyPassword: ""
  historyCa: ""

# Contents of belfry.toml. The chart sets the listener, the store, engine.shutdown_grace and the values above. A change
# triggers a rolling restart.
config: |
  [log]
  format = "json"
  # Requests to providers go through the proxy in HTTPS_PROXY, if that is set.
  [network]
  proxy = "env"
  [sandbox]
  processes = 2

# Time that in-flight calls get to finish when a node stops. The pod's termination grace period is 20 seconds longer.
shutdownGraceSeconds: 25

service:
  type: ClusterIP
  port: 8090

# An existing ServiceAccount for the pods, such as one that may assume an AWS role for SES or SQS.
serviceAccountName: ""

# Routes a host name to the HTTP port. Also set `trustedProxies`, and `http.public_url` in `config`.
ingress:
  enabled: false
  # Required when enabled, such as notify.example.com.
  host: ""
  className: ""
  annotations: {}
  # The kubernetes.io/tls Secret for the host. Leave it empty only if a load balancer terminates TLS.
  tlsSecret: ""
  # Path prefixes. The defaults leave out /admin and /metrics (docs/deploy.md#network-exposure). For single sign-on,
  # set `oidc.dashboard_url` in `config` to the internal address that serves /admin.
  paths: [/v1, /u, /inbox.js]

# Accepts email from your programs on a second port of the Service (docs/integrations.md#smtp).
smtp:
  enabled: false
  port: 2525
  # Required when enabled. The kubernetes.io/tls Secret for STARTTLS.
  tlsSecret: ""

resources:
  requests: { cpu: 250m, memory: 128Mi }
  # 512Mi for the node, and the most that its sandbox processes can use (docs/deploy.md#the-sandbox).
  limits: { memory: 2Gi }

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

# Scales on the age of the oldest delivery that is waiting for a worker. Requires the rules in deploy/prometheus and an
# external metrics adapter (docs/deploy.md).
autoscaling:
  enabled: false
  minReplicas: 2
  maxReplicas: 8
  metric: belfry_lane_age_to_scale_seconds
  laneAgeSeconds: 30
  # Also scales on CPU usage, as a percentage of the CPU request. 0 turns this off.
  cpuPercent: 80

# serviceMonitor and prometheusRule require the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  # --set-file prometheusRule.rules=deploy/prometheus/rules.yml
  rules: ""
  labels: {}

# To use your own templates, mount them as a volume or build an image on top of Belfry's.
extraVolumes: []
extraVolumeMounts: []
extraEnv: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
