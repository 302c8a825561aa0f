/** A power cut between the two syncs of a truncation: the epoch checkpoint is durable, and the shorter segment is not. */
import { expect, it } from 'vitest'
import { quorumOf } from '../../../src/client/internal.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import type { SimulatedNode } from '../../../src/simulation/simulated-node.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { type ReplicaCluster, replicaCluster } from './replica-cluster.ts'

const FIRST_SEGMENT = `${'0'.repeat(20)}.log`

/** Starts the node, and cuts its power while the sync of the truncated segment is in flight. */
async function startAndCutTruncation(
  { simulation, until }: ReplicaCluster,
  node: SimulatedNode,
  segment: string,
) {
  const { disk } = node
  const open = disk.open.bind(disk)
  let isTruncated = false
  disk.open = (path, mode) => {
    const file = open(path, mode)
    if (path !== segment) return file
    const truncateSync = file.truncateSync.bind(file)
    file.truncateSync = (sizeBytes) => {
      truncateSync(sizeBytes)
      isTruncated = true
      file.sync = () => {}
    }
    return file
  }
  void node.start()
  await until(() => isTruncated)
  await simulation.pass(100)
  node.kill()
  disk.crash(() => 0)
  disk.open = open
}

it('a partition serves with two nodes afterwards', async () => {
  const cluster = await replicaCluster({ replicas: [2, 1, 3] })
  const { simulation, client, write, until, partition, makeLeader } = cluster
  const [one, two, three] = simulation.nodes
  await write('key', 'first')
  await makeLeader(1)
  await simulation.settled(client.refresh(['t']))
  three.kill()
  await until(async () => (await partition()).isrNodes.length === 2)

  // Node 1 writes the only batch of its epoch. Node 2 does not get it, and leads next.
  simulation.links.block({ from: 'node-2', to: 'node-1', port: 9092 })
  simulation.links.block({ from: 'node-1', to: 'node-2', port: 9092 })
  await simulation.pass(1_000)
  new Producer(client, { idempotent: false, retries: 0 })
    .send('t', { value: 'lone'.padEnd(40_000) })
    .catch(() => {})
  await simulation.pass(500)
  one.losePower()
  expect(two.segmentBytes('t', 0).includes('lone')).toBe(false)
  expect(one.segmentBytes('t', 0).includes('lone')).toBe(true)
  simulation.links.heal()
  // Node 3 votes, but stays out of the ISR.
  three.disk.fault = (operation, path) => (operation === 'write' && path.includes('/t-0/') ? 'ENOSPC' : null)
  simulation.links.block({ from: 'node-3', to: 'node-2', port: 9092 })
  void three.start()
  await simulation.pass(10_000)

  await startAndCutTruncation(cluster, one, `/data/t-0/${FIRST_SEGMENT}`)
  two.kill()
  three.repairDisk()
  simulation.links.heal()
  void one.start()
  let isWritten = false
  new Producer(simulation.client('later')).send('t', { value: 'later' }).then(
    () => (isWritten = true),
    () => {},
  )
  await simulation.pass(60_000)
  expect(isWritten).toBe(true)
})

it('the voters have the same metadata log afterwards', async () => {
  const cluster = await replicaCluster({ replicas: [1, 2, 3] })
  const { simulation, client, until } = cluster
  const segment = `/data/__cluster_metadata-0/${FIRST_SEGMENT}`
  const metadataOf = (node: SimulatedNode) => contentOf(node.disk, segment) as Buffer
  const controller = async () => simulation.node((await simulation.settled(quorumOf(client))).quorum.leaderId)
  // Epochs 2 and 3 differ in one bit.
  const first = await controller()
  await simulation.settled(first.stop())
  await simulation.settled(first.start())
  const old = await controller()
  const others = simulation.nodes.filter((node) => node !== old)
  await simulation.pass(6_000)

  // The controller appends a record that reaches no other voter.
  for (const { host } of others) {
    simulation.links.cut(old.host, host)
    simulation.links.cut(host, old.host)
  }
  const commonBytes = metadataOf(others[0]).length
  const operator = simulation.client('operator', { bootstrap: [`${old.host}:9092`] })
  createTopic(operator, { name: 'later', replicas: [[1, 2, 3]] }).catch(() => {})
  await until(() => metadataOf(old).length > commonBytes)

  // Another voter is elected, and only its own log gets the LeaderChange record.
  const hasGrown = (node: SimulatedNode) => metadataOf(node).length > commonBytes
  // It dies before its next write.
  for (const node of others) {
    let writeCount = 0
    node.disk.fault = (operation, path) =>
      operation === 'write' && path === segment && ++writeCount > 1 ? 'ENOSPC' : null
  }
  await until(
    () => others.some(hasGrown),
    () => simulation.pass(0.1),
  )
  const [brief] = others.filter(hasGrown)
  const [third] = others.filter((node) => node !== brief)
  third.losePower()
  await simulation.pass(20)
  brief.kill()
  old.kill()
  expect(hasGrown(third)).toBe(false)

  for (const node of others) node.repairDisk()
  simulation.links.heal()
  await simulation.settled(Promise.all([old.start(), third.start()]))
  await startAndCutTruncation(cluster, brief, segment)
  void brief.start()
  await simulation.pass(20_000)
  expect({ runs: brief.isRunning, isSame: metadataOf(brief).equals(metadataOf(old)) }).toEqual({
    runs: true,
    isSame: true,
  })
})
