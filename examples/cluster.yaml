# sluice apply -f examples/cluster.yaml --execute
topics:
  - name: orders
    partitions: 6
    configs:
      retention.ms: 7d
  - name: customers
    partitions: 3
    configs:
      cleanup.policy: compact
quotas:
  - defaultClientId: true
    produce: 50MB
...
