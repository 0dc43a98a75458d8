{{- $secret := required "secret.name is required: the Secret that contains the bootstrap key" .Values.secret.name -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "belfry.metadata" . | nindent 2 }}
spec:
  {{- if not .Values.autoscaling.enabled }}
  replicas: {{ .Values.replicas }}
  {{- end }}
  # No old pod is stopped until a new one is ready, so a version that rejects the store or configuration replaces none.
  # The new pods start together, because after a hand-over the old ones answer 503 until they are replaced.
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxUnavailable: 0, maxSurge: 100% }
  selector:
    matchLabels:
      {{- include "belfry.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "belfry.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ .Values.config | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add .Values.shutdownGraceSeconds 20 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ toJson .Values.affinity }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "belfry.selector" . | nindent 14 }}
      containers:
        - name: belfry
          image: "{{ required "image.repository is required: the name of the image, without its tag" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve, --hand-over]
          ports:
            - { name: http, containerPort: 8090 }
            {{- if (.Values.smtp).enabled }}
            - { name: smtp, containerPort: 2525 }
            {{- end }}
          env:
            - { name: BELFRY_CONFIG, value: /etc/belfry/belfry.toml }
            # If this is an IPv6 address, Belfry listens on [::] in place of 0.0.0.0.
            - name: BELFRY_POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            - { name: BELFRY__HTTP__LISTEN, value: "0.0.0.0:8090" }
            - { name: BELFRY__ENGINE__SHUTDOWN_GRACE, value: "{{ .Values.shutdownGraceSeconds }}s" }
            - { name: BELFRY__STORE__KIND, value: redis }
            - name: BELFRY__STORE__REDIS__URL
              value: {{ required "redis.url is required, such as redis://redis:6379" .Values.redis.url | quote }}
            {{- with .Values.redis.durability }}
            - { name: BELFRY__STORE__REDIS__DURABILITY, value: {{ . | quote }} }
            {{- end }}
            {{- if .Values.redis.allowSnapshots }}
            - { name: BELFRY__STORE__REDIS__ALLOW_SNAPSHOTS, value: "true" }
            {{- end }}
            {{- with .Values.secret.redisPassword }}
            - { name: BELFRY__STORE__REDIS__PASSWORD_FILE, value: "/run/secrets/belfry/{{ . }}" }
            {{- end }}
            {{- with .Values.secret.encryptionKeys }}
            - { name: BELFRY__ENCRYPTION__KEYS_FILE, value: "/run/secrets/belfry/{{ . }}" }
            {{- end }}
            {{- if (.Values.history).url }}
            - { name: BELFRY__HISTORY__URL, value: {{ .Values.history.url | quote }} }
            - { name: BELFRY__HISTORY__MOVE_RECORDS, value: {{ .Values.history.moveRecords | quote }} }
            {{- end }}
            {{- if (.Values.history).records }}
            - { name: BELFRY__HISTORY__RECORDS, value: "true" }
            {{- end }}
            {{- with .Values.secret.historyPassword }}
            - { name: BELFRY__HISTORY__PASSWORD_FILE, value: "/run/secrets/belfry/{{ . }}" }
            {{- end }}
            {{- with .Values.secret.historyCa }}
            - { name: BELFRY__HISTORY__CA_FILE, value: "/run/secrets/belfry/{{ . }}" }
            {{- end }}
            {{- with .Values.trustedProxies }}
            - { name: BELFRY__HTTP__TRUSTED_PROXIES, value: {{ toJson . | quote }} }
            {{- end }}
            {{- if (.Values.smtp).enabled }}
            - { name: BELFRY__INTEGRATIONS__SMTP__ENABLED, value: "true" }
            - { name: BELFRY__INTEGRATIONS__SMTP__LISTEN, value: "0.0.0.0:2525" }
            - { name: BELFRY__INTEGRATIONS__SMTP__CERTIFICATE_FILE, value: /run/secrets/belfry-smtp/tls.crt }
            - { name: BELFRY__INTEGRATIONS__SMTP__KEY_FILE, value: /run/secrets/belfry-smtp/tls.key }
            {{- end }}
            - name: BELFRY_BOOTSTRAP_KEY
              valueFrom:
                secretKeyRef: { name: {{ $secret | quote }}, key: {{ .Values.secret.bootstrapKey | quote }} }
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          # Finds a new pod ready within a second, which keeps a hand-over short. A pod may wait a day for its store.
          startupProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 86400
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          # Delays shutdown until the Service has stopped routing requests to this pod.
          lifecycle:
            preStop:
              exec:
                command: [sleep, "5"]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: config, mountPath: /etc/belfry, readOnly: true }
            - { name: secret, mountPath: /run/secrets/belfry, readOnly: true }
            - { name: state, mountPath: /var/lib/belfry }
            {{- if (.Values.smtp).enabled }}
            - { name: smtp-tls, mountPath: /run/secrets/belfry-smtp, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: { name: {{ include "belfry.name" . }} }
        - name: secret
          # 288 is mode 0440 in decimal.
          secret: { secretName: {{ $secret | quote }}, defaultMode: 288 }
        - name: state
          emptyDir: { sizeLimit: 1Mi }
        {{- if (.Values.smtp).enabled }}
        - name: smtp-tls
          secret:
            secretName: {{ required "smtp.tlsSecret is required: clients must use STARTTLS before they send their API key" .Values.smtp.tlsSecret | quote }}
            defaultMode: 288
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
