apiVersion: v2
name: belfry
description: Notification delivery with one effect for one intent, on a Redis of your own
type: application
version: 0.1.0
appVersion: "0.1.0"
kubeVersion: ">=1.25.0-0"
