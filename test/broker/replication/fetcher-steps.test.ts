/** A fetcher's work follows the partitions that changed. A step is one followed partition or deadline that a loop visits. */
import { expect, it, onTestFinished } from 'vitest'
import { FollowedPartition } from '../../../src/broker/replication/followed-partition.ts'
import { ReplicaFetcher } from '../../../src/broker/replication/replica-fetcher.ts'
import { TestClock } from '../../storage/support/world.ts'
import { ReplicaCluster } from './replica-cluster.ts'
import { produceTo } from './replication-requests.ts'

const TOPIC = 2
const BROKER = 4

/** Counts the matching values that the iterators of all maps and sets yield during `work`. */
async function countSteps(isStep: (value: unknown) => boolean, work: () => unknown): Promise<number> {
  let steps = 0
  const restores = [new Map().keys(), new Set().keys()].map((iterator) => {
    const prototype = Object.getPrototypeOf(iterator)
    const { next } = prototype
    prototype.next = function (this: unknown) {
      const result = next.call(this)
      if (!result.done && isStep(result.value)) steps++
      return result
    }
    return () => Object.assign(prototype, { next })
  })
  try {
    await work()
  } finally {
    for (const restore of restores) restore()
  }
  return steps
}

it.each([false, true])('requests do not visit idle partitions, with a throttle: %s', async (isThrottled) => {
  const partitions = 200
  const cluster = await ReplicaCluster.start({
    assignments: Array.from({ length: partitions }, () => [1, 2]),
    settings: { 'replica.fetch.max.bytes': '1000' },
  })
  onTestFinished(() => cluster.stop())
  const client = await cluster.connect(1)
  const produce = async (index: number, times: number) => {
    for (let i = 0; i < times; i++)
      await cluster.settle(produceTo(client, cluster.topicId, { index, value: 'x'.repeat(100) }))
  }
  const set = (resourceType: number, resourceName: string, name: string, value: string) =>
    cluster.commit([{ type: 'ConfigRecord', value: { resourceType, resourceName, name, value } }])
  if (isThrottled) {
    set(BROKER, '', 'follower.replication.throttled.rate', '1')
    set(TOPIC, 't', 'follower.replication.throttled.replicas', '*')
    cluster.network.partition('host-1', 'host-2')
    cluster.elect(1, 1, [1])
    await produce(1, 40)
    cluster.network.join('host-1', 'host-2')
    await cluster.until(() => cluster.node(2).partition(1).log.logEndOffset > 0)
  }
  await produce(0, 5)

  const steps = await countSteps(
    (value) => value instanceof FollowedPartition,
    () => produce(0, 20),
  )
  // The periodic check for corruption may visit all partitions meanwhile.
  expect(steps).toBeLessThan(4 * partitions)
  expect(cluster.node(2).partition(0).log.logEndOffset).toBe(25)
  expect(cluster.node(2).partition(1).log.logEndOffset).toBeLessThan(40)
})

it('a back-off does not visit the other partitions that back off', async () => {
  const partitions = 500
  const clock = new TestClock()
  const fetcher = new ReplicaFetcher(1, 0, { nodeId: 2, world: { clock } })
  let resumed = 0
  const steps = await countSteps(
    () => true,
    () => {
      for (let index = 1; index <= partitions; index++)
        fetcher.onBackOff({ nextRequest: 'nothing', tick: () => resumed++ }, clock.monotonicMs() + index)
      clock.advance(partitions)
    },
  )
  expect(resumed).toBe(partitions)
  expect(steps).toBeLessThan(4 * partitions)
})
