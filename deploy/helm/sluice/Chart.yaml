apiVersion: v2
name: sluice
description: A Kafka-compatible broker, its services and its console
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.27.0-0"
