import { expect, it } from 'vitest'
import { quorumOf } from '../../../src/client/internal.ts'
import { sizeOf } from '../../../src/simulation/cluster-size.ts'
import { FaultAtlas } from '../../../src/simulation/nemesis/fault-atlas.ts'
import { FaultContext } from '../../../src/simulation/nemesis/fault-context.ts'
import { FileFaults } from '../../../src/simulation/nemesis/file-faults.ts'
import { copyPartitions, replaceFiles } from '../../../src/simulation/nemesis/older-partitions.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { replicaCluster } from './replica-cluster.ts'

const LEADER_EPOCH_LAST_BYTE = 15

it('a voter that returns with an older disk gets the metadata again from the same leader', async () => {
  const { simulation, client, write } = await replicaCluster({ replicas: [1, 2, 3] })
  const { leaderId } = (await simulation.settled(quorumOf(client))).quorum
  const node = simulation.node((leaderId % 3) + 1)
  const older = node.copyDisk()
  await simulation.settled(createTopic(client, { name: 'later', partitions: 1, replicationFactor: 3 }))
  await write('key', 'value')

  node.kill()
  node.disk = older
  await simulation.settled(node.start(), 10_000)
  await simulation.pass(2_000)
  expect(node.segmentBytes('t', 0).includes('value')).toBe(true)
})

it('the simulated operator empties the metadata log again if an older disk brings a garbled vote back', async () => {
  const { simulation, until, log } = await replicaCluster({ replicas: [1, 2, 3] })
  const context = new FaultContext(simulation, simulation.random.stream('nemesis'), new FaultAtlas(sizeOf(3)))
  const node = simulation.node(1)
  context.keptDown.add(node)
  expect(await simulation.settled(new FileFaults(context).inject('garbled vote', node))).toBe(true)
  context.keptDown.delete(node)
  const older = node.copyDisk()
  context.start(node)
  await until(() => node.hasRecovered)

  node.kill()
  node.disk = older
  context.start(node)
  await until(() => node.hasRecovered)
  expect(log().match(/empties the metadata log of node-1/g)).toHaveLength(2)
})

/**
 * Node 1 returns with only the first of three records, while node 2 is down with all. Node 3 has `laggingCount` of them, and knows
 * that they are committed.
 */
async function leaderWithOlderDisk(laggingCount: 1 | 2, settings = {}) {
  const cluster = await replicaCluster({ nodes: 5, replicas: [1, 2, 3], settings })
  const { simulation, write } = cluster
  const [leader, eligible, lagging] = simulation.nodes
  const stop = async (node) => {
    await simulation.pass(1_000)
    await simulation.settled(node.stop())
  }
  await write('key', 'first')
  await stop(leader)
  const older = leader.copyDisk()
  await simulation.settled(leader.start())
  await cluster.makeLeader(1)
  if (laggingCount === 1) await stop(lagging)
  await write('key', 'second')
  if (laggingCount === 2) await stop(lagging)
  await write('key', 'third')
  await stop(eligible)

  leader.kill()
  leader.disk = older
  await simulation.settled(Promise.all([leader.start(), lagging.start()]))
  return cluster
}

async function expectThirdAfterReturn({ simulation, until, partition }) {
  await simulation.settled(simulation.node(2).start())
  await until(async () => (await partition()).isrNodes.length === 3)
  const hasThird = [1, 2, 3].map((id) => simulation.node(id).segmentBytes('t', 0).includes('third'))
  expect(hasThird).toEqual([true, true, true])
}

const healthOf = async ({ sluice }, node: number) =>
  JSON.parse((await sluice(`cluster health -o json --bootstrap node-${node}:9092`)).output)
const findingsOf = async ({ sluice }) =>
  JSON.parse((await sluice('explain partition t 0 -o json')).output).findings

it('loses nothing if the eligible replica returns within the wait', async () => {
  const cluster = await leaderWithOlderDisk(1)
  await cluster.simulation.pass(3_000)
  await expectThirdAfterReturn(cluster)
})

it.each([
  ["a follower's high watermark proves the loss", 2, {}],
  ['the config sets no limit', 1, { 'restarted.leader.wait.ms': '-1' }],
] as const)('waits for the eligible replica without a limit if %s', async (_, laggingCount, settings) => {
  const cluster = await leaderWithOlderDisk(laggingCount, settings)
  await cluster.simulation.pass(30_000)
  expect((await cluster.partition()).isrNodes).toEqual([1])
  await expectThirdAfterReturn(cluster)
})

it('does not wait for an electable replica whose log must be copied again', async () => {
  const settings = { 'restarted.leader.wait.ms': '-1' }
  const { simulation, write, makeLeader, until, partition } = await replicaCluster({
    replicas: [1, 2, 3],
    settings,
  })
  const [first, second, third] = simulation.nodes
  await write('key', 'first')
  await simulation.settled(first.stop())
  const older = copyPartitions(first).partitions.get('t-0')
  await simulation.settled(first.start())
  await makeLeader(3)
  await write('key', 'second')
  await simulation.settled(second.stop())
  // Long enough for a checkpoint, which proves the loss.
  await simulation.pass(11_000)
  first.kill()
  third.kill()

  // The older directory does not know the epoch of the second record, so no copy of that record can repair it.
  replaceFiles(first.disk, '/data/t-0', older)
  await simulation.start()
  await until(async () => (await partition()).isrNodes.length === 3)
  for (const node of simulation.nodes) expect(node.segmentBytes('t', 0).toString()).toMatch(/first.*second/s)
})

it('names the awaited node and the ways out in health, explain and the log, and still describes the topic', async () => {
  const cluster = await leaderWithOlderDisk(2)
  await cluster.simulation.pass(3_000)
  const wait = 'waits without a time limit for node 2, because it has lost records'
  const waysOut = /Start the awaited node, or replace it.*unclean\.leader\.election\.enable=true/

  const health = await healthOf(cluster, 4)
  expect(health).toMatchObject({ offlineCount: 1, partitions: [{ topic: 't', state: 'offline' }] })
  const problem = health.problems.find((one) => one.startsWith('Node 1 is impaired'))
  expect(problem).toContain(`1 partition serves no reads or writes while this node ${wait}`)
  expect(problem).toMatch(waysOut)
  expect(problem).toMatch(/Affected: t-0\.$/)

  expect(await findingsOf(cluster)).toMatchObject([
    {
      cause: 'leader-waiting',
      message: expect.stringContaining(wait),
      remedy: expect.stringMatching(waysOut),
    },
  ])
  expect(cluster.log().split(`warn Partition t-0 ${wait}`)).toHaveLength(2)

  const described = await cluster.sluice('topic describe t -o json')
  expect(described).toMatchObject({ exitCode: 0, errors: expect.stringContaining('explain topic t') })
  expect(described.output).toMatch(/"elr": ?"2"[\s\S]*"endOffset": ?null/)

  await expectThirdAfterReturn(cluster)
  await cluster.simulation.pass(2_000)
  expect((await healthOf(cluster, 4)).problems).toEqual([])
})

it('continues with the fullest replica once the awaited node is replaced with an empty one', async () => {
  const { simulation, write, until, partition } = await leaderWithOlderDisk(2)
  await simulation.pass(10_000)
  simulation.node(2).wipe()
  await simulation.settled(simulation.node(2).start())
  await until(async () => (await partition()).isrNodes.length === 3)
  await write('key', 'fourth')
  expect(simulation.node(1).segmentBytes('t', 0).toString()).toMatch(/first.*second.*fourth/s)
})

it('continues with the fullest replica once the topic accepts a loss, also without a limit on the wait', async () => {
  const { simulation, write, sluice, log } = await leaderWithOlderDisk(2, {
    'restarted.leader.wait.ms': '-1',
  })
  await simulation.pass(10_000)
  expect(await sluice('topic alter t --set unclean.leader.election.enable=true --execute')).toMatchObject({
    exitCode: 0,
  })
  await write('key', 'fourth')
  expect(simulation.node(1).segmentBytes('t', 0).toString()).toMatch(/first.*second.*fourth/s)
  expect(log()).toMatch(
    /error Partition t-0 has lost records .* broker 3 without those that only node 2 may have/,
  )
})

it('keeps the records of a replica that returns too late, and reports them until the operator has removed them', async () => {
  const cluster = await leaderWithOlderDisk(1)
  const { simulation, write, untilInSync, log } = cluster
  await write('key', 'fourth')
  expect(log()).toContain('t-0 continues at offset 1 without comparing its log with node 2')
  const node = simulation.node(2)
  await simulation.settled(node.start())
  await untilInSync(2)

  const stray = `/data/${node.disk.list('/data').find(({ name }) => name.endsWith('-stray'))?.name}`
  expect(contentOf(node.disk, `${stray}/${'0'.repeat(20)}.log`)?.toString()).toMatch(/second.*third/s)
  const expectReport = async () => {
    await simulation.pass(2_000)
    expect((await healthOf(cluster, 4)).problems).toEqual([
      expect.stringMatching(
        /^Node 2 is impaired: it keeps committed records.* 1 stray directory.*Affected: t-0\.$/,
      ),
    ])
    expect((await findingsOf(cluster))[0]).toMatchObject({
      cause: 'records-kept-aside',
      message: expect.stringContaining(stray),
    })
  }
  await expectReport()
  await simulation.settled(node.stop())
  await simulation.settled(node.start())
  await expectReport()

  node.disk.removeDirectory(stray)
  await simulation.pass(2_000)
  expect((await healthOf(cluster, 4)).problems).toEqual([])
})

it("does not yield to a stale replica's claim of a later epoch, when two electable replicas agree", async () => {
  const { simulation, write, until, partition } = await replicaCluster({ replicas: [1, 2, 3] })
  const [stale, second, third] = simulation.nodes
  await write('key', 'first')
  await simulation.pass(6_000)
  // This batch bypasses the journal, and lies above the recovery point.
  const batchAt = stale.segmentBytes('t', 0).length
  await write('key', 'large'.padEnd(40_000))
  for (const node of simulation.nodes) node.kill()

  const path = `/data/t-0/${'0'.repeat(20)}.log`
  const bytes = Buffer.from(contentOf(stale.disk, path))
  bytes[batchAt + LEADER_EPOCH_LAST_BYTE] ^= 4
  const file = stale.disk.open(path, 'read-write')
  file.writeSync([bytes], 0)
  file.syncSync()
  file.close()
  await simulation.start()
  await simulation.pass(8_000)

  await simulation.settled(stale.stop())
  await write('key', 'acknowledged')
  await simulation.settled(Promise.all([second.stop(), third.stop()]))
  const starting = [stale.start(), second.start()]
  await simulation.pass(1_500)
  await simulation.settled(Promise.all([...starting, third.start()]))
  await until(async () => (await partition()).isrNodes.length >= 2)
  await write('key', 'later')
  for (const node of [second, third])
    expect(node.segmentBytes('t', 0).toString()).toMatch(/acknowledged.*later/s)
})
