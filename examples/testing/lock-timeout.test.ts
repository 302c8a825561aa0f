/**
 * Advances the cluster's clock to expire the lock of a job in a share group.
 *
 * The client's clock is unaffected, so it has no time to renew the lock, as if its process had been frozen.
 */
import { Client } from 'sluice/client'
import { startCluster } from 'sluice/testing'
import { expect, it } from 'vitest'

it("gives a stalled worker's job to another worker", async () => {
  await using cluster = await startCluster({ topics: ['jobs'], records: { jobs: ['resize'] } })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const options = { groupId: 'workers', topics: ['jobs'] } as const
  const [stalled, other] = [client.shareConsumer(options), client.shareConsumer(options)]
  const [first] = await stalled.poll()

  // A lock lasts 30 s, and the second delivery follows 3 s later.
  await cluster.advance('20s')
  expect(await other.poll({ timeoutMs: 500 })).toEqual([])
  await cluster.advance('14s')
  const [second] = await other.poll()

  expect(second).toMatchObject({ offset: 0, deliveryCount: 2 })
  expect(await first.accept()).toBe(false)
  expect(await second.accept()).toBe(true)
})
