# Example values with an Ingress, an SMTP port, history, email, alerts sent to a chat, tracing and autoscaling.
image:
  repository: registry.example.com/belfry
redis:
  url: redis+sentinel://sentinel-0.redis:26379,sentinel-1.redis:26379,sentinel-2.redis:26379/main
  # Run Redis with a primary and two replicas. With one, a missing server stops all writes.
history:
  url: postgres://belfry@postgres.databases/belfry?sslmode=require
  records: true
trustedProxies: [10.0.0.0/8]
secret:
  name: belfry
  encryptionKeys: encryption-keys
  redisPassword: redis-password
  historyPassword: history-password
serviceAccountName: belfry
ingress:
  enabled: true
  host: notify.example.com
  className: traefik
  annotations: { cert-manager.io/cluster-issuer: letsencrypt }
  tlsSecret: belfry-tls
smtp:
  enabled: true
  port: 587
  tlsSecret: belfry-smtp-tls
autoscaling:
  enabled: true
serviceMonitor:
  enabled: true
config: |
  [http]
  public_url = "https://notify.example.com"

  [network]
  proxy = "env"

  [log]
  format = "json"

  # A required class, so that no opt-out blocks a password reset that arrives over SMTP.
  [integrations.smtp]
  class = "receipt"

  [channels.email]
  providers = ["main"]

  [providers.main]
  kind = "smtp"
  url = "smtp://belfry@mail.example.com:587"
  password_file = "/run/secrets/belfry/smtp-password"
  from = "Shop <no-reply@example.com>"

  [providers.chats]
  kind = "chat"

  [alerts.to.ops]
  provider = "chats"
  address_file = "/run/secrets/belfry/ops-chat"

  [traces]
  endpoint = "http://otel-collector.monitoring:4318"
  sample = 0.05
