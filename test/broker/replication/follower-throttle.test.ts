/** Throttled partitions resume when the throttle changes. */
import { expect, it } from 'vitest'
import { type ReplicaCluster, startReplicas } from './replica-cluster.ts'
import { produceTo } from './replication-requests.ts'

const TOPIC = 2
const BROKER = 4

function set(made: ReplicaCluster, resourceType: number, resourceName: string, name: string, value: string) {
  made.commit([{ type: 'ConfigRecord', value: { resourceType, resourceName, name, value } }])
}

/** Partitions 0 and 1 lag on node 2 and are throttled, and 2 is not. `rate` is in bytes per second. */
async function throttledCluster(rate: string): Promise<{
  made: ReplicaCluster
  copied: (index: number) => number
  produce: (index: number) => Promise<unknown>
}> {
  const made = await startReplicas({
    assignments: [
      [1, 2],
      [1, 2],
      [1, 2],
    ],
    settings: { 'replica.fetch.max.bytes': '1000' },
  })
  const client = await made.connect(1)
  const produce = (index: number) =>
    made.settle(produceTo(client, made.topicId, { index, value: 'x'.repeat(100) }))
  set(made, BROKER, '', 'follower.replication.throttled.rate', rate)
  set(made, TOPIC, 't', 'follower.replication.throttled.replicas', '0:2,1:2')
  made.network.partition('host-1', 'host-2')
  for (const index of [0, 1, 2]) made.elect(1, index, [1])
  for (let i = 0; i < 40; i++) for (const index of [0, 1]) await produce(index)
  made.network.join('host-1', 'host-2')
  const copied = (index: number): number => made.node(2).partition(index).log.logEndOffset
  await made.until(() => copied(0) > 0 && copied(1) > 0)
  // Meanwhile, fetches continue without the throttled partitions.
  for (let i = 0; i < 10; i++) await produce(2)
  expect(Math.max(copied(0), copied(1))).toBeLessThan(40)
  return { made, copied, produce }
}

it('resumes an unthrottled partition while another still waits', async () => {
  const { made, copied, produce } = await throttledCluster('1000')
  set(made, TOPIC, 't', 'follower.replication.throttled.replicas', '0:2')
  for (let i = 0; i < 10; i++) await produce(2)
  await made.until(() => copied(1) === 40, 2_000)
  expect(copied(0)).toBeLessThan(40)
})

it('resumes at once when the rate is raised', async () => {
  const { made, copied } = await throttledCluster('10')
  set(made, BROKER, '', 'follower.replication.throttled.rate', '1000000')
  await made.until(() => copied(0) === 40 && copied(1) === 40, 2_000)
})
