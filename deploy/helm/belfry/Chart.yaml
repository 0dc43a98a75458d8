apiVersion: v2
name: belfry
description: Idempotent notification delivery, using your own Redis
type: application
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.25.0-0"
