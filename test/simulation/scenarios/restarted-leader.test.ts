/** Which replica leads after all have crashed. Nodes 4 to 7 only keep the quorum, so that the replicas can fail in any order. */
import { describe, expect, it } from 'vitest'
import { ONCE } from '../../../src/client/admin/batch.ts'
import { alterReplicaLogDirs } from '../../../src/client/admin/cluster/log-dirs.ts'
import { createPartitions, deleteTopics } from '../../../src/client/admin/topics.ts'
import { LATEST, lookUpOffset } from '../../../src/client/consumer/list-offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { replicaCluster } from './replica-cluster.ts'

const LOG = '/data/t-0'
const SEGMENT = `${LOG}/${'0'.repeat(20)}.log`

async function start(nodes = 7, options = {}) {
  // The tests use acks=1 to write records that no follower gets.
  const configs = { 'leader.acks.enable': 'true', ...options.configs }
  const cluster = await replicaCluster({ nodes, replicas: [1, 2, 3], ...options, configs })
  const { simulation, client, until, partition } = cluster
  const each = (ids: number[]) => ids.map((id) => simulation.node(id))
  let writers = 0
  return {
    ...cluster,
    startNodes: (...ids: number[]) => simulation.settled(Promise.all(each(ids).map((node) => node.start()))),
    /** Kills the nodes, and waits until the controller has noticed. */
    async crash(...ids: number[]) {
      for (const node of each(ids)) node.kill()
      await until(async () => !(await partition()).isrNodes.some((id) => ids.includes(id)))
    },
    /** Leaves records in the leader's log that no follower gets, and kills the leader. */
    async crashWhileWriting(leader: number, ...values: string[]) {
      const node = simulation.node(leader)
      for (const { host } of each([1, 2, 3])) simulation.links.cut(node.host, host)
      const writer = simulation.clientProcess(`writer-${writers++}`)
      const producer = new Producer(writer.cluster, { acks: 1, idempotent: false })
      for (const value of values) void producer.send('t', { value }).catch(() => {})
      await until(() => values.every((value) => node.segmentBytes('t', 0).includes(value)))
      await simulation.pass(100)
      writer.kill()
      node.kill()
    },
    valuesOn: (id: number) =>
      simulation.node(id).segmentBytes('t', 0).toString('latin1').match(/<\w+>/g) ?? [],
    endOffset: () => simulation.settled(client.retrying(() => lookUpOffset(client, 't', 0, LATEST))),
    untilAllInSync: () => until(async () => (await partition()).isrNodes.length === 3),
  }
}

describe('after a crash of all replicas', () => {
  it.each([1, 2, 3])(
    'two nodes of three serve after a crash during a write, without node %i',
    async (down) => {
      const { simulation, write, crashWhileWriting, startNodes, valuesOn } = await start(3)
      await write('key', '<acked>')
      await crashWhileWriting(1, '<unacked>')
      for (const node of simulation.nodes) node.kill()
      simulation.links.heal()

      const survivors = [1, 2, 3].filter((id) => id !== down)
      const startMs = simulation.queue.nowMs
      await startNodes(...survivors)
      await write('key', '<later>')
      expect(simulation.queue.nowMs - startMs).toBeLessThan(10_000)
      for (const id of survivors) expect(valuesOn(id)).toEqual(expect.arrayContaining(['<acked>', '<later>']))
    },
  )

  it('a longer follower that is not electable does not prolong the wait for one that stays down', async () => {
    const { simulation, write, crash, crashWhileWriting, startNodes, partition, valuesOn } = await start()
    await write('key', '<acked>')
    await crashWhileWriting(1, '<unacked>')
    await crash(1)
    await crash(2, 3)
    simulation.links.heal()
    expect((await partition()).eligibleLeaderReplicas?.toSorted()).toEqual([2, 3])

    await startNodes(1, 2)
    await write('key', '<later>')
    // Node 2 has synced a later epoch, which outranks the longer log.
    const values = ['<acked>', '<later>']
    expect([1, 2].map(valuesOn)).toEqual([values, values])
  })

  it('a leader with an older disk yields to a running replica that extends its log, once the wait is over', async () => {
    const { simulation, write, startNodes, valuesOn } = await start(3)
    await write('key', '<first>')
    const older = simulation.node(2).copyDisk()
    await write('key', '<second>')
    for (const node of simulation.nodes) node.kill()
    simulation.node(2).disk = older
    await startNodes(1, 2)
    await write('key', '<later>')
    expect(valuesOn(2)).toEqual(['<first>', '<second>', '<later>'])
  })

  it('a leader that hands over stays electable, in case its successor does not last', async () => {
    const { simulation, write, crash, crashWhileWriting, startNodes, until, log, valuesOn } = await start()
    await write('key', '<acked>')
    await crash(3)
    await crash(2)
    await crashWhileWriting(1, '<unacked>')
    await crash(1)
    simulation.links.heal()

    await startNodes(2)
    void simulation.node(1).start()
    await until(
      () => log().includes('Changed the leader of t-0 from 2 to 1'),
      () => simulation.pass(0.05),
    )
    simulation.node(1).kill()
    await startNodes(3)
    await write('key', '<later>')
    expect(valuesOn(3)).toEqual(['<acked>', '<later>'])
  })

  it("an older disk's longer log does not replace the records of a later epoch", async () => {
    const cluster = await start()
    const { simulation, write, crash, crashWhileWriting, startNodes, untilAllInSync, valuesOn } = cluster
    await write('key', '<first>')
    await crashWhileWriting(1, '<stale1>', '<stale2>', '<stale3>')
    const older = simulation.node(1).copyDisk()
    await crash(1)
    simulation.links.heal()
    await write('key', '<second>')
    await startNodes(1)
    await cluster.makeLeader(1)

    await crash(2, 3)
    await crash(1)
    simulation.node(1).disk = older
    await startNodes(1)
    await startNodes(2, 3)
    await untilAllInSync()
    expect([1, 2, 3].map(valuesOn)).toEqual(Array(3).fill(['<first>', '<second>']))
  })

  it.each([
    ['<second>', 2],
    ['<unacked>', 1],
  ])('a log that is corrupt from %s on does not lead if node %i is elected', async (corrupt, elected) => {
    const { simulation, write, crash, crashWhileWriting, startNodes, untilAllInSync, valuesOn } =
      await start()
    await write('key', '<first>')
    await write('key', '<second>')
    await crash(3)
    await crash(2)
    await crashWhileWriting(1, '<unacked>')
    simulation.links.heal()
    const node = simulation.node(1)
    await startNodes(1)
    await simulation.settled(node.stop())
    const file = node.disk.open(SEGMENT, 'read-write')
    file.truncateSync(node.segmentBytes('t', 0).indexOf(corrupt))
    file.close()

    await startNodes(elected)
    await startNodes(3 - elected, 3)
    await untilAllInSync()
    await write('key', '<later>')
    expect([1, 2, 3].map(valuesOn)).toEqual(Array(3).fill(['<first>', '<second>', '<later>']))
  })
})

it('a replica that has copied a lost log and joined the ISR waits for no other', async () => {
  const { simulation, write, crash, startNodes, until, log, valuesOn } = await start()
  await write('key', '<first>')
  await simulation.pass(6_000)
  await write('key', '<second>')
  for (const id of [3, 2, 1]) await crash(id)
  simulation.node(3).disk.removeDirectory(LOG)
  await startNodes(1)
  await simulation.pass(6_000)

  void simulation.node(3).start()
  await until(
    () => log().includes('Expanded the ISR of t-0 from [1] to [1,3]'),
    () => simulation.pass(0.5),
  )
  await crash(1)
  await startNodes(2)
  await write('key', '<later>')
  expect(valuesOn(2)).toEqual(['<first>', '<second>', '<later>'])
})

it.each([
  ['without pushes', {}, { 'replica.push.enable': 'false' }],
  ['that retention has emptied', { 'retention.ms': '1000' }, { 'log.retention.check.interval.ms': '1000' }],
])('an idle partition %s regains its ISR and its high watermark', async (_, configs, settings) => {
  const { simulation, write, startNodes, untilInSync, endOffset } = await start(3, { configs, settings })
  await write('key', '<only>')
  await simulation.pass(3_000)
  for (const survivors of [
    [1, 2],
    [3, 1],
  ]) {
    for (const node of simulation.nodes) node.kill()
    await startNodes(...survivors)
    await simulation.pass(8_000)
    for (const id of survivors) await untilInSync(id)
    expect(await endOffset()).toBe(1)
  }
})

it('leads if the replica with the longer log hands back, because its tail is corrupt', async () => {
  const { simulation, write, crash, startNodes, valuesOn } = await start()
  const node = simulation.node(1)
  await write('key', '<acked>')
  for (const id of [2, 3]) simulation.links.cut(node.host, simulation.node(id).host)
  const producer = new Producer(simulation.client('writer'), { acks: 1, idempotent: false })
  for (const value of ['<unacked>', '<corrupt>']) await simulation.settled(producer.send('t', { value }))
  await simulation.pass(50)
  await crash(1, 2, 3)
  simulation.links.heal()
  await startNodes(1)
  await simulation.settled(node.stop())
  node.disk.corrupt(SEGMENT, node.segmentBytes('t', 0).indexOf('<corrupt>'), Buffer.from('X'))

  await startNodes(1, 2)
  await write('key', '<later>')
  expect(valuesOn(2)).toEqual(['<acked>', '<later>'])
})

it('does not take a log that has moved to another directory for lost', async () => {
  const { simulation, client, write, startNodes, until, untilAllInSync, log } = await start(3, {
    settings: { 'log.dirs': '/data,/data2' },
  })
  const node = simulation.node(2)
  await write('key', '<acked>')
  await simulation.pass(6_000)
  const path = node.disk.status(LOG) === null ? '/data' : '/data2'
  await simulation.settled(alterReplicaLogDirs(client, [{ brokerId: 2, topic: 't', partition: 0, path }]))
  await until(() => log().includes('Moved partition t-0'))
  node.kill()
  await startNodes(2)
  await untilAllInSync()

  for (const each of simulation.nodes) each.kill()
  await startNodes(1, 2)
  await write('key', '<later>')
  expect(log()).not.toContain('has lost records')
})

it('passes an unclean election on to the replica that is ahead, which then accepts its loss too', async () => {
  const { simulation, write, crash, startNodes, valuesOn } = await start(7, {
    configs: { 'flush.ms': '3600000' },
  })
  await crash(3)
  for (const value of ['<first>', '<second>', '<third>']) await write('key', value)
  await simulation.pass(6_000)
  await crash(2)
  await crash(1)
  // What a power cut may leave of the unsynced records.
  for (const [id, value] of [
    [1, '<second>'],
    [2, '<third>'],
  ] as const) {
    const node = simulation.node(id)
    const file = node.disk.open(SEGMENT, 'read-write')
    file.truncateSync(node.segmentBytes('t', 0).indexOf(value))
    file.close()
  }

  await startNodes(1, 2)
  await write('key', '<later>')
  expect(valuesOn(1)).toEqual(['<first>', '<second>', '<later>'])
})

it.each(['new', 'recreated'])(
  'two nodes serve a %s topic whose directories a crash kept from the disks',
  async (kind) => {
    const { simulation, client, write, startNodes } = await start(3)
    await write('key', '<old>')
    await simulation.pass(6_000)
    const name = kind === 'new' ? 'u' : 't'
    if (kind === 'recreated') await simulation.settled(deleteTopics(client, ['t']))
    const leaders = [1, 2, 3]
    await simulation.settled(
      createTopic(client, { name, replicas: leaders.map((id) => [id, (id % 3) + 1, ((id + 1) % 3) + 1]) }),
    )
    for (const node of simulation.nodes) {
      node.kill()
      for (const index of leaders.keys()) node.disk.removeDirectory(`/data/${name}-${index}`)
    }

    // The controller fences the brokers in the order of their ids, which leaves 2 and 3 electable.
    await startNodes(1, 2)
    const producer = new Producer(simulation.client('later'))
    for (const partition of leaders.keys())
      await simulation.settled(producer.send(name, { partition, value: 'x' }), 10_000)
    expect(simulation.node(1).segmentBytes(name, 0)).toEqual(simulation.node(2).segmentBytes(name, 0))
  },
)

it.each(['disk', 'log'])(
  'an older %s with a record of a later epoch does not replace one that a leader committed without writing',
  async (restored) => {
    const cluster = await start()
    const { simulation, write, crash, crashWhileWriting, startNodes, untilAllInSync, valuesOn } = cluster
    const node = simulation.node(2)
    await write('key', '<first>')
    await crash(3)
    await crash(2)
    await crashWhileWriting(1, '<committed>')
    await crash(1)
    await startNodes(2)
    await simulation.pass(6_000)
    await crashWhileWriting(2, '<stale>')
    await crash(2)
    simulation.links.heal()
    const older = node.copyDisk()

    await startNodes(1, 3)
    await cluster.untilInSync(3)
    await startNodes(2)
    await untilAllInSync()
    expect(await cluster.endOffset()).toBe(2)

    await crash(1, 3)
    await simulation.settled(node.stop())
    const file = '/data/synced-epoch-checkpoint'
    if (restored === 'log') {
      const copy = older.open(file, 'create')
      copy.truncateSync(0)
      copy.writeSync([contentOf(node.disk, file)], 0)
      copy.close()
    }
    node.disk = older
    await startNodes(2)
    await startNodes(1, 3)
    await untilAllInSync()
    expect([1, 2, 3].map(valuesOn)).toEqual(Array(3).fill(['<first>', '<committed>']))
  },
)

it.each([
  ['topic', 'u', 0],
  ['partition', 't', 1],
])(
  'a %s that was created on one running replica serves after that replica is lost',
  async (kind, topic, partition) => {
    const { simulation, client, crash, startNodes } = await start()
    await crash(1, 3)
    const replicas = [[1, 2, 3]]
    await simulation.settled(
      kind === 'topic'
        ? createTopic(client, { name: topic, replicas })
        : createPartitions(client, [{ topic, count: 2, replicas }], ONCE),
    )
    await crash(2)

    await startNodes(1, 3)
    const producer = new Producer(simulation.client('later'))
    await simulation.settled(producer.send(topic, { partition, value: '<first>' }), 10_000)
    for (const id of [1, 3])
      expect(simulation.node(id).segmentBytes(topic, partition).includes('<first>')).toBe(true)
  },
)
