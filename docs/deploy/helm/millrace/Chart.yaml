apiVersion: v2
name: millrace
description: A distributed rate limiter for Redis clients, HTTP, Envoy and Swift
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.25.0-0"
