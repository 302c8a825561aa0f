import { expect, it } from 'vitest'
import { collectLeaderWaits } from '../../../src/broker/monitoring/leader-wait-metrics.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'

it('counts the waiting partitions by the node that they wait for', async () => {
  const metrics = new MetricsRegistry()
  metrics.addCollector((scrape) => collectLeaderWaits(scrape, [{ awaited: [3] }, { awaited: [2, 3] }]))
  expect((await metrics.scrape(10))[0]).toMatchObject({
    name: 'sluice_replication_waiting_leaders',
    samples: [
      { labels: { awaited_node: '3' }, value: 2 },
      { labels: { awaited_node: '2' }, value: 1 },
    ],
  })
})
