image:
  # Required: where you have pushed what the Dockerfile builds.
  repository: ""
  # Absent: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Without autoscaling. Every node has all roles.
replicas: 2

redis:
  # Required: redis://…, redis+sentinel://… or redis+cluster://…, without a password. The chart brings no Redis.
  url: ""
  # ack, fsync or replicas:N.
  durability: ack

# A Secret of your own. Each of its keys is a file in /run/secrets/belfry, for the *_file keys of `config`.
secret:
  # Required.
  name: ""
  # The key with BELFRY_BOOTSTRAP_KEY, 32 to 128 characters.
  bootstrapKey: bootstrap-key
  # The key with Redis's password; empty where it has none.
  redisPassword: ""

# belfry.toml. Listener, store and engine.shutdown_grace are set by the chart. A change restarts the nodes one by one.
config: |
  [log]
  format = "json"

# For calls that are open when a node is stopped. The pod gets 20 seconds more.
shutdownGraceSeconds: 25

service:
  type: ClusterIP
  port: 8090

resources:
  requests: { cpu: 250m, memory: 128Mi }
  limits: { memory: 512Mi }

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

# By the age of the oldest delivery that more workers would help. Needs the rules of deploy/prometheus and an adapter
# for external metrics (docs/deploy.md).
autoscaling:
  enabled: false
  minReplicas: 2
  maxReplicas: 8
  metric: belfry_lane_age_to_scale_seconds
  laneAgeSeconds: 30
  # By the processor too, in percent of the request; 0: not.
  cpuPercent: 80

# Both need the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  # --set-file prometheusRule.rules=deploy/prometheus/rules.yml
  rules: ""
  labels: {}

# Templates of your own come in by a volume, or in an image that is built on this one.
extraVolumes: []
extraVolumeMounts: []
extraEnv: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
