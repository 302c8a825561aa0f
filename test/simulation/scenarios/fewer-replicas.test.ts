/** A reassignment that copies nothing removes replicas only once a remaining one is known to be intact. */
import { expect, it } from 'vitest'
import { listReassignments } from '../../../src/client/admin/cluster/cluster.ts'
import { discardCorruptRecords } from '../../../src/client/admin/verification/discard.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import { type ReplicaCluster, replicaCluster } from './replica-cluster.ts'

const SEGMENT = '/data/t-0/00000000000000000000.log'

async function filledCluster(replicas = [1, 2, 3]): Promise<ReplicaCluster> {
  // A replay of the journal would undo the flips.
  const cluster = await replicaCluster({ replicas, settings: { 'log.journal.bytes': '0' } })
  for (let index = 0; index < 5; index++) await cluster.write('key', `<value ${index}>`)
  return cluster
}

function flip({ simulation }: ReplicaCluster, id: number): void {
  const { disk } = simulation.node(id)
  disk.flipBit(SEGMENT, contentOf(disk, SEGMENT).indexOf('<value 2>'), 0)
}

const untilReplicas = ({ until, partition }: ReplicaCluster, replicas: readonly number[]) =>
  until(async () => String((await partition()).replicaNodes) === String(replicas))

it.each([[[1]], [[3]], [[1, 2]]])(
  'repairs unnoticed corruption on %j from the others first',
  async (target) => {
    const cluster = await filledCluster()
    const { simulation } = cluster
    const original = simulation.node(1).wholeLog('t', 0)
    for (const id of target) flip(cluster, id)
    await cluster.assign(target)
    await untilReplicas(cluster, target)
    await cluster.until(() => target.every((id) => simulation.node(id).wholeLog('t', 0).equals(original)))
  },
)

it('completes although a removed node never returns', async () => {
  const cluster = await filledCluster()
  cluster.simulation.node(3).losePower()
  await cluster.assign([1, 2])
  await untilReplicas(cluster, [1, 2])
})

it('scrubs nothing if a new replica has copied the log', async () => {
  const cluster = await filledCluster([1, 2])
  await cluster.assign([1, 3])
  await untilReplicas(cluster, [1, 3])
  expect(cluster.log()).not.toContain('Checking t-0')
})

it.each(['discards the range', 'cancels', 'starts that node'])(
  'waits for the node with the last valid copy, and says so, until the operator %s',
  async (action) => {
    const cluster = await filledCluster([1, 2])
    const { simulation, client } = cluster
    const original = simulation.node(1).wholeLog('t', 0)
    simulation.node(2).losePower()
    flip(cluster, 1)
    await cluster.assign([1])
    await cluster.until(() => cluster.log().includes('The reassignment of t-0 keeps brokers 2 until'))
    await simulation.pass(3_000)
    expect(await simulation.settled(listReassignments(client))).toMatchObject([
      { partitions: [{ removingReplicas: [2] }] },
    ])

    if (action === 'cancels') {
      await cluster.assign(null)
      expect(await simulation.settled(listReassignments(client))).toEqual([])
      expect((await cluster.partition()).replicaNodes).toEqual([1, 2])
      return
    }
    const options = { execute: true, ignoresUnreachable: true }
    if (action === 'starts that node') await simulation.settled(simulation.node(2).start())
    else await simulation.settled(discardCorruptRecords(client, { topic: 't', partition: 0 }, options))
    await untilReplicas(cluster, [1])
    expect(simulation.node(1).wholeLog('t', 0).equals(original)).toBe(action === 'starts that node')
  },
)
