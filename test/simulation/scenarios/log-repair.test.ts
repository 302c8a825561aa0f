/** Several replicas are corrupt at once. */

import { beforeEach, describe, expect, it } from 'vitest'
import { atMostVersion } from '../../../src/broker/peers/broker-channel.ts'
import { alterGroupOffsets, listGroupOffsets } from '../../../src/client/admin/groups/group-offsets.ts'
import { discardCorruptRecords } from '../../../src/client/admin/verification/discard.ts'
import { ClientError } from '../../../src/client/client-error.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { verifyReplica } from '../../../src/protocol/extensions/verification.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { lastOffset } from '../../../src/protocol/records/batch.ts'
import { currentAssignment } from '../../../src/simulation/nemesis/partition-copies.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import { CLIENT_PORT } from '../../../src/simulation/simulated-node.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { itIsKnownToFail } from '../../support/known-failure.ts'
import { type ReplicaCluster, replicaCluster } from './replica-cluster.ts'

const VALUES = Array.from({ length: 60 }, (_, index) => `<value ${index}>`)

function flip({ simulation }: ReplicaCluster, node: number, text: string, directory = '/data/t-0'): void {
  const { disk } = simulation.node(node)
  const paths = disk.list(directory).map(({ name }) => `${directory}/${name}`)
  const path = paths.find((one) => one.endsWith('.log') && contentOf(disk, one).includes(text))
  disk.flipBit(path, contentOf(disk, path).indexOf(text) + 1, 0)
}

async function consumeUpTo(
  { simulation, client, until }: ReplicaCluster,
  last: string,
  offset = 0,
): Promise<string[]> {
  const consumer = new Consumer(client)
  consumer.assign([{ topic: 't', partition: 0, offset }])
  const values = []
  const poll = () =>
    consumer
      .poll({ timeoutMs: 100 })
      .catch((error) => (error instanceof ClientError ? [] : Promise.reject(error)))
  await until(
    () => values.includes(last),
    async () => {
      for (const { records } of await simulation.settled(poll()))
        values.push(...records.map(({ value }) => String(value)))
    },
  )
  await simulation.settled(consumer.close())
  return values
}

async function filledCluster(options = {}) {
  // A replay of the journal would undo the flips.
  const settings = { 'log.journal.bytes': '0', ...options.settings }
  const cluster = await replicaCluster({ replicas: [1, 2, 3], ...options, settings })
  for (const value of VALUES) await cluster.write(value, value)
  return cluster
}

async function stopAll({ simulation }: ReplicaCluster, how = 'a shutdown'): Promise<void> {
  if (how !== 'a crash before the checkpoint') await simulation.pass(11_000)
  if (how === 'a shutdown') await simulation.settled(Promise.all(simulation.nodes.map((node) => node.stop())))
  else for (const node of simulation.nodes) node.losePower()
}

it.each(['a shutdown', 'a crash', 'a crash before the checkpoint'])(
  'repairs another batch on each replica after %s',
  async (how) => {
    const cluster = await filledCluster()
    const { simulation } = cluster
    const original = simulation.node(1).wholeLog('t', 0)
    await stopAll(cluster, how)
    for (const node of [1, 2, 3]) flip(cluster, node, VALUES[20 * node - 10])
    await simulation.start()

    for (const node of [1, 2, 3]) {
      await cluster.makeLeader(node)
      expect(await consumeUpTo(cluster, VALUES[59])).toEqual(VALUES)
      expect(simulation.node(node).wholeLog('t', 0).equals(original)).toBe(true)
    }
    expect(cluster.log()).not.toMatch(/Truncat|stray/)
  },
)

it('waits for the only good copy outside the ISR, and takes writes meanwhile', async () => {
  const cluster = await filledCluster()
  const { simulation } = cluster
  await stopAll(cluster)
  await simulation.start()
  await cluster.untilInSync(2)
  await cluster.makeLeader(1)
  await simulation.settled(simulation.node(3).stop())
  for (const node of [1, 2]) flip(cluster, node, VALUES[10])

  expect(await consumeUpTo(cluster, VALUES[59], 11)).toEqual(VALUES.slice(11))
  await cluster.write('later', 'later')
  await simulation.pass(20_000)
  expect(cluster.log()).toContain('The log of t-0 is corrupt at offset 10')
  expect(cluster.log()).not.toContain('Repaired')
  await simulation.start()
  expect(await consumeUpTo(cluster, 'later')).toEqual([...VALUES, 'later'])
})

it.each([
  ['is cut off', 10_000],
  ['cannot read its disk', 20_000],
])('does not wait once for each corrupt partition for a replica that %s', async (how, repairMs) => {
  const cluster = await filledCluster()
  const { simulation, client } = cluster
  const partitions = Array.from({ length: 20 }, (_, index) => index)
  await simulation.settled(createTopic(client, { name: 'many', replicas: partitions.map(() => [1, 2, 3]) }))
  const producer = new Producer(client)
  for (const value of VALUES.slice(0, 3))
    await simulation.settled(
      Promise.all(partitions.map((partition) => producer.send('many', { partition, value }))),
    )
  await stopAll(cluster, 'a crash before the checkpoint')
  for (const partition of partitions) flip(cluster, 1, VALUES[1], `/data/many-${partition}`)

  if (how === 'is cut off')
    for (const host of ['node-1', 'node-3']) {
      simulation.links.cut(host, 'node-2')
      simulation.links.cut('node-2', host)
    }
  else {
    for (const id of [2, 3]) void simulation.node(id).start()
    await simulation.pass(8_000)
    // Node 3 is the first in the ISR, and so the first source.
    simulation.node(3).hangDisk(['read'])
  }
  for (const id of how === 'is cut off' ? [1, 2, 3] : [1]) void simulation.node(id).start()
  await simulation.pass(repairMs)
  expect(cluster.log().match(/Repaired offset 1 of many-/g)).toHaveLength(partitions.length)
})

it('takes writes again once a check finds that an unusable log has no corrupt range left', async () => {
  const cluster = await filledCluster({ replicas: [1] })
  const { simulation, client } = cluster
  await stopAll(cluster, 'a crash before the checkpoint')
  flip(cluster, 1, '<value 10>')
  await simulation.start()
  await simulation.pass(1_000)
  expect(cluster.log()).toContain('The log of t-0 is corrupt at offset 10')

  flip(cluster, 1, '<walue 10>')
  await simulation.settled(
    client.retrying(() => client.request(1, verifyReplica, { topic: 't', partition: 0, offset: 0 })),
  )
  await cluster.write('later', 'later')
  expect(await consumeUpTo(cluster, 'later')).toEqual([...VALUES, 'later'])
})

it('repairs the leader for a new replica', async () => {
  const cluster = await filledCluster({ replicas: [1, 2] })
  await stopAll(cluster)
  await cluster.simulation.start()
  await cluster.makeLeader(1)
  flip(cluster, 1, VALUES[10])
  await cluster.assign([1, 2, 3])
  await cluster.untilInSync(3)
  expect(cluster.simulation.node(3).wholeLog('t', 0)).toEqual(cluster.simulation.node(2).wholeLog('t', 0))
})

it.each(['a shutdown', 'a crash before the checkpoint'])(
  'loads committed offsets from three corrupt replicas after %s',
  async (how) => {
    const cluster = await filledCluster({ settings: { 'offsets.topic.num.partitions': '1' } })
    const { simulation, client } = cluster
    for (const node of [1, 2, 3])
      await simulation.settled(
        alterGroupOffsets(client, `group-${node}`, [{ topic: 't', partition: 0, offset: node }]),
      )
    await stopAll(cluster, how)
    for (const node of [1, 2, 3]) flip(cluster, node, `group-${node}`, '/data/__consumer_offsets-0')
    await simulation.start()
    for (const node of [1, 2, 3])
      expect(await simulation.settled(listGroupOffsets(client, `group-${node}`))).toMatchObject([
        { offset: node },
      ])
  },
)

it('a leader resigns over a corrupt batch that no follower has', async () => {
  const cluster = await filledCluster({
    nodes: 5,
    configs: { 'min.insync.replicas': '2', 'leader.acks.enable': 'true' },
  })
  const { simulation, client } = cluster
  const producer = new Producer(client, { acks: 1, idempotent: false })
  const send = (value: string) => simulation.settled(producer.send('t', { value }))
  await send('committed')
  for (const node of [2, 3]) simulation.node(node).freeze(simulation.queue.nowMs + 300)
  // The first is too large for a push and ends the waiting fetches. The others evict the second from memory.
  const large = '.'.repeat(900_000)
  for (const value of [large, '<unfetched>', ...Array(40).fill(large)]) await send(value)
  flip(cluster, 1, '<unfetched>')

  await cluster.until(async () => (await cluster.partition()).leaderId !== 1)
  await cluster.untilInSync(1)
  await cluster.write('later', 'later')
  expect((await consumeUpTo(cluster, 'later')).slice(0, 61)).toEqual([...VALUES, 'committed'])
}, 30_000)

describe('the last electable replica dies after another has resigned over a corrupt batch', () => {
  const ACKNOWLEDGED = [...VALUES, 'not on node 2']
  let cluster: ReplicaCluster

  beforeEach(async () => {
    cluster = await filledCluster({ replicas: [2, 1, 3] })
    const { simulation, until, log } = cluster
    const leader = () => currentAssignment(simulation.nodes, 't-0')?.leader
    simulation.node(2).kill()
    await until(() => leader() === 1)
    await cluster.write('key', 'not on node 2')
    for (const id of [1, 3]) simulation.node(id).losePower()
    flip(cluster, 1, VALUES[10])

    // The repair would otherwise end before the resignation.
    simulation.links.block({ from: 'node-1', to: 'node-3', port: CLIENT_PORT })
    for (const id of [1, 3]) void simulation.node(id).start()
    await until(() => leader() === 3)
    simulation.node(3).kill()
    simulation.links.heal()
    void simulation.node(2).start()
    await until(() => log().includes('Repaired offset 10 of t-0'))
    await simulation.pass(20_000)
  })

  async function writeAndConsume(): Promise<string[]> {
    await cluster.write('later', 'later')
    return consumeUpTo(cluster, 'later')
  }

  // A known limit: a resignation removes the replica from the ISR and the ELR, and a repair does not undo that.
  itIsKnownToFail('elects the repaired replica', 'expected -1 to be 1', () => {
    expect(currentAssignment(cluster.simulation.nodes, 't-0')?.leader).toBe(1)
  })

  it('is offline until that replica returns, and then serves every record', async () => {
    expect((await cluster.sluice('cluster health')).output).toContain('1 partition is offline')
    await cluster.simulation.start()
    expect(await writeAndConsume()).toEqual([...ACKNOWLEDGED, 'later'])
  })

  it('warns that an unclean election takes the first running replica, which loses a record', async () => {
    const { errors } = await cluster.sluice('partition elect-leader t --unclean --execute')
    expect(errors).toContain('can lose the acknowledged records that the first running replica lacks')
    expect(await writeAndConsume()).toEqual([...VALUES, 'later'])
  })

  it('serves every record if the repaired replica is put first before an unclean election', async () => {
    expect((await cluster.sluice('explain topic t')).output).toContain('Broker 1 became the leader')
    await cluster.sluice('partition reassign t --partitions 0 --to 1,2,3 --exactly --execute')
    await cluster.sluice('partition elect-leader t --unclean --execute')
    expect(await writeAndConsume()).toEqual([...ACKNOWLEDGED, 'later'])
  })
})

it('copies a compacted log again if its batch is gone elsewhere, and keeps the old one', async () => {
  const configs = {
    'cleanup.policy': 'compact',
    'delete.retention.ms': '1000',
    'segment.ms': '500',
    'min.cleanable.dirty.ratio': '0',
  }
  const cluster = await filledCluster({ configs, settings: { 'log.cleaner.backoff.ms': '500' } })
  const { simulation } = cluster
  // Node 1 cannot compact while the others do.
  const { disk } = simulation.node(1)
  disk.fault = (operation, path) => (operation === 'open' && path.endsWith('.cleaned') ? 'ENOSPC' : null)
  await cluster.write(VALUES[10], null)
  await cluster.until(
    () => [2, 3].every((node) => !simulation.node(node).wholeLog('t', 0).includes(VALUES[10])),
    () => cluster.write('other', 'other').then(() => simulation.pass(700)),
  )
  flip(cluster, 1, VALUES[10])
  disk.fault = () => null

  await cluster.until(() => cluster.log().includes('Cannot repair t-0'))
  await cluster.makeLeader(1)
  expect((await consumeUpTo(cluster, VALUES[59])).slice(0, 59)).toEqual(VALUES.toSpliced(10, 1))
  expect(disk.list('/data').filter(({ name }) => name.endsWith('-stray'))).toHaveLength(1)
})

it('returns no error for a corrupt range beside a readable partition', async () => {
  const cluster = await filledCluster({ nodes: 1, replicas: [1] })
  const { simulation, client } = cluster
  await simulation.settled(createTopic(client, { name: 'other', replicas: [[1]] }))
  await stopAll(cluster)
  flip(cluster, 1, VALUES[0])
  await simulation.start()

  const errorCodes = async (names: string[]) => {
    const topics = names.map((topic) => ({
      topic,
      partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1e6 }],
    }))
    const connection = await client.retrying(() => client.connection(1))
    const { responses } = await connection.request(atMostVersion(fetch, 11), {
      maxWaitMs: 100,
      minBytes: 1,
      topics,
    })
    return responses.map(({ partitions }) => partitions[0].errorCode)
  }
  expect(await simulation.settled(errorCodes(['t', 'other']))).toEqual([0, 0])
  expect(await simulation.settled(errorCodes(['t']))).toEqual([errorCode.KAFKA_STORAGE_ERROR])
})

it('does not delete the records of a first segment that the leader misses', async () => {
  const cluster = await filledCluster({ configs: { 'segment.ms': '1000' } })
  await cluster.simulation.pass(2_000)
  await cluster.write('later', 'later')
  await stopAll(cluster)
  cluster.simulation.node(1).disk.remove('/data/t-0/00000000000000000000.log')
  await cluster.simulation.start()
  await cluster.makeLeader(1)
  expect(await consumeUpTo(cluster, 'later')).toEqual([...VALUES, 'later'])
})

it('moves a consumer over the empty batch of a discarded tail', async () => {
  const cluster = await filledCluster({ nodes: 1, replicas: [1] })
  const { simulation, client } = cluster
  await stopAll(cluster)
  flip(cluster, 1, VALUES[59])
  await simulation.start()
  await simulation.settled(
    discardCorruptRecords(client, { topic: 't', partition: 0 }, { execute: true, ignoresUnreachable: false }),
  )

  const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 59n, partitionMaxBytes: 1e6 }] }]
  const { responses } = await simulation.settled(
    client.request(1, atMostVersion(fetch, 11), { maxWaitMs: 400, minBytes: 1, topics }),
  )
  expect(lastOffset(responses[0].partitions[0].records, 0)).toBe(59)
})
