apiVersion: v2
name: sluice
description: A Kafka-compatible broker, its services and its console
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.27.0-0"
