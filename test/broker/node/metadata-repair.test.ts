/** Nodes with a corrupt metadata log or snapshot, in the simulator. */
import { expect, it } from 'vitest'
import { recover } from '../../../src/broker/node/offline/recover.ts'
import { correctFlippedBits } from '../../../src/broker/quorum/log/flipped-bits.ts'
import { quorumDetails } from '../../../src/client/admin/cluster/cluster-details.ts'
import { LATEST, lookUpOffset } from '../../../src/client/consumer/list-offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import type { SimulatedNode } from '../../../src/simulation/simulated-node.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { filesOf, restoreFiles, simulate } from './stored-cluster.ts'

const DIR = '/data/__cluster_metadata-0'
const SEGMENT = `${DIR}/${'0'.repeat(20)}.log`
const SNAPSHOTS = { 'metadata.log.max.record.bytes.between.snapshots': '1' }
const TOPICS = ['first', 'second', 'third']

async function clusterWithTopics(nodes: number, settings = {}) {
  const simulation = simulate(nodes, settings)
  await simulation.start()
  const client = simulation.client('client')
  const create = (name: string, replicationFactor = nodes) =>
    simulation.settled(client.retrying(() => createTopic(client, { name, partitions: 1, replicationFactor })))
  for (const name of TOPICS) {
    await create(name)
    await simulation.settled(new Producer(client).send(name, { value: Buffer.from(name) }))
  }
  await simulation.pass(6_000)
  const leader = simulation.node((await simulation.settled(quorumDetails(client))).leaderId)
  return {
    simulation,
    create,
    leader,
    followers: simulation.nodes.filter((node) => node !== leader) as [SimulatedNode, SimulatedNode],
    endOffsets: (topics = TOPICS) =>
      simulation.settled(Promise.all(topics.map((topic) => lookUpOffset(client, topic, 0, LATEST)))),
    log: () => simulation.transcript.lines.join('\n'),
    recoverOn: (node: SimulatedNode, keep: number[]) =>
      simulation.settled(
        node.offline((world) => recover(world, { directories: ['/data'], keep, execute: true })),
      ),
  }
}

const contentOf = ({ disk }: SimulatedNode, path: string) => filesOf(disk).get(path) ?? expect.unreachable()
const snapshotsOf = ({ disk }: SimulatedNode) =>
  [...filesOf(disk, DIR).keys()].filter((path) => path.endsWith('.checkpoint')).sort()
const straysOf = ({ disk }: SimulatedNode) =>
  disk.list('/data').flatMap(({ name }) => (/^__cluster.*-stray$/.test(name) ? `/data/${name}` : []))

/** Overwrites the name of the topic, which no checksum can correct. */
function overwrite(node: SimulatedNode, topic: string, path = SEGMENT): void {
  node.disk.corrupt(path, contentOf(node, path).indexOf(topic), Buffer.from('#####'))
}

it('a flipped bit in each byte of the log and the snapshot is corrected', async () => {
  const { simulation, leader: node } = await clusterWithTopics(1, SNAPSHOTS)
  await simulation.settled(node.stop())
  await simulation.start()
  node.kill()
  expect(correctFlippedBits(node.disk, DIR)).toEqual([])
  for (const path of [SEGMENT, snapshotsOf(node)[0]]) {
    const original = contentOf(node, path)
    for (let position = 0; position < original.length; position++) {
      node.disk.flipBit(path, position, position % 8)
      correctFlippedBits(node.disk, DIR)
      expect(filesOf(node.disk, DIR).get(path)?.equals(original), `${path} at ${position}`).toBe(true)
    }
  }
})

it('a quorum starts although every voter has a flipped bit', async () => {
  const { simulation, endOffsets } = await clusterWithTopics(3)
  for (const node of simulation.nodes) {
    node.kill()
    node.disk.flipBit(SEGMENT, node.id * 300, node.id)
  }
  await simulation.start()
  expect(await endOffsets()).toEqual([1, 1, 1])
  expect(simulation.nodes.flatMap(straysOf)).toEqual([])
})

it.each([
  ['log', 'stop'],
  ['log', 'kill'],
  ['snapshots', 'stop'],
  ['snapshots', 'kill'],
] as const)(
  'a voter copies its corrupt %s from the quorum after a %s, and votes again',
  async (kind, end) => {
    const { simulation, leader, followers, create, endOffsets } = await clusterWithTopics(
      3,
      kind === 'log' ? {} : SNAPSHOTS,
    )
    const [node] = followers
    await simulation.settled(Promise.resolve(node[end]()))
    const paths = kind === 'log' ? [SEGMENT] : snapshotsOf(node)
    for (const path of paths) overwrite(node, 'first', path)
    const before = filesOf(node.disk, DIR)

    await simulation.start()
    const [keptAt] = straysOf(node)
    for (const path of paths) expect(contentOf(node, path.replace(DIR, keptAt))).toEqual(before.get(path))
    expect(contentOf(node, `${DIR}/quorum-state`)).toEqual(before.get(`${DIR}/quorum-state`))

    await simulation.pass(5_000)
    leader.kill()
    await simulation.pass(10_000)
    await create('later', 2)
    expect(await endOffsets()).toEqual([1, 1, 1])
  },
)

it('a voter that gave up its log elects no leader that lacks its entries, wherever the power fails', async () => {
  const { simulation: original, leader, followers, create } = await clusterWithTopics(3)
  const [victim, lagging] = followers
  await original.settled(lagging.stop())
  await create('acknowledged', 2)
  await original.pass(6_000)
  for (const node of original.nodes) node.kill()
  overwrite(victim, 'second')

  let isInterrupted = true
  let steps = 0
  for (; isInterrupted; steps++) {
    const simulation = simulate(3, {}, steps + 2)
    await simulation.pass(original.queue.nowMs)
    for (const { id, disk } of simulation.nodes) restoreFiles(disk, filesOf(original.node(id).disk))
    const node = simulation.node(victim.id)

    // The repair begins with the new directory id. The disk takes `steps` more changes.
    let changes = -1
    node.disk.fault = (operation, path) => {
      const counts = changes >= 0 || path.includes('meta.properties')
      if (counts && ['rename', 'syncDirectory'].includes(operation)) changes++
      return changes >= steps ? 'EIO' : null
    }
    void node.start()
    await simulation.pass(500)
    isInterrupted = changes >= steps
    node.losePower()
    node.repairDisk()

    let isServing = false
    const started = [node, simulation.node(lagging.id)].map((one) =>
      one.start().then(() => {
        isServing = true
      }),
    )
    await simulation.pass(10_000)
    expect(isServing, `after ${steps} steps`).toBe(false)
    expect(contentOf(node, `${DIR}/quorum-state`)).toEqual(contentOf(victim, `${DIR}/quorum-state`))
    expect(straysOf(node).map((path) => contentOf(node, SEGMENT.replace(DIR, path)))).toEqual([
      contentOf(victim, SEGMENT),
    ])

    await simulation.settled(Promise.all([...started, simulation.node(leader.id).start()]))
    expect(contentOf(node, SEGMENT).includes('acknowledged')).toBe(true)
  }
  expect(steps).toBeGreaterThan(8)
})

it.each([
  ['log', 'a flipped bit'],
  ['log', 'overwritten bytes'],
  ['snapshot', 'a flipped bit'],
  ['snapshot', 'overwritten bytes'],
])('a running leader whose %s has %s repairs it when a new node needs it', async (kind, fault) => {
  const { simulation, endOffsets, log } = await clusterWithTopics(3, kind === 'log' ? {} : SNAPSHOTS)
  // A restart empties the caches of recent appends.
  for (const node of simulation.nodes) node.kill()
  await simulation.start()
  // The preferred leader elections would replace the snapshots.
  await simulation.pass(30_000)
  const leader = simulation.node(
    (await simulation.settled(quorumDetails(simulation.client('admin')))).leaderId,
  )
  for (const path of kind === 'log' ? [SEGMENT] : snapshotsOf(leader))
    if (fault === 'a flipped bit') leader.disk.flipBit(path, 100, 0)
    else overwrite(leader, 'first', path)

  await simulation.settled(simulation.join().start())
  await simulation.pass(15_000)
  expect(log()).toContain(fault === 'a flipped bit' ? 'Corrected a flipped bit' : 'Copying the metadata log')
  expect(log().match(new RegExp(`${leader.host}.*Broker started`, 'g'))).toHaveLength(3)
  expect(await endOffsets()).toEqual([1, 1, 1])
})

it.each(['stop', 'kill'] as const)(
  'a sole voter refuses a corrupt log after a %s, with a remedy that works',
  async (end) => {
    const { simulation, leader: node, log, recoverOn, endOffsets } = await clusterWithTopics(1)
    await simulation.settled(Promise.resolve(node[end]()))
    overwrite(node, 'third')
    const corrupt = contentOf(node, SEGMENT)
    for (let attempt = 0; attempt < 2; attempt++) {
      await simulation.start()
      expect(node.isRunning).toBe(false)
    }
    expect(log()).toContain('run `sluice recover --data-dir /data`')

    const report = await recoverOn(node, [])
    expect(report.lostMetadataRecords).toBeGreaterThan(0)
    expect(report.partitions.map(({ topic }) => topic)).toEqual(['first', 'second'])
    await simulation.start()
    expect(await endOffsets(['first', 'second'])).toEqual([1, 1])
    expect(contentOf(node, SEGMENT.replace(DIR, straysOf(node)[0]))).toEqual(corrupt)
    expect([...filesOf(node.disk).keys()].join()).toMatch(/third-0\.\w+-stray/)
  },
)

it('voters whose logs are all corrupt keep them and wait, with a remedy that works', async () => {
  const { simulation, log, recoverOn, endOffsets } = await clusterWithTopics(3)
  for (const node of simulation.nodes) {
    node.kill()
    overwrite(node, TOPICS[node.id - 1])
  }
  const corrupt = simulation.nodes.map((node) => contentOf(node, SEGMENT))
  for (const node of simulation.nodes) void node.start()
  await simulation.pass(20_000)
  expect(log().match(/Broker started/g)).toHaveLength(3)
  expect(log()).toContain(`put that directory in place of ${DIR}`)
  expect(simulation.nodes.map((node) => contentOf(node, SEGMENT.replace(DIR, straysOf(node)[0])))).toEqual(
    corrupt,
  )

  for (const node of simulation.nodes) node.kill()
  const best = simulation.node(3)
  best.disk.removeDirectory(DIR)
  best.disk.rename(straysOf(best)[0], DIR)
  await recoverOn(best, [1, 2])
  await simulation.start()
  expect(simulation.nodes.map(({ isRunning }) => isRunning)).toEqual([true, true, true])
  expect(await endOffsets(['first', 'second'])).toEqual([1, 1])
})
