/** `sluice partition verify` and `discard-corrupt`, and how corruption shows, in a simulated cluster. */
import { expect, it } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { openSimulation } from '../../src/embedded/virtual/open-simulation.ts'
import { digestReplica, discardCorrupt, verifyReplica } from '../../src/protocol/extensions/verification.ts'
import { baseOffset, batchSizeBytes, refreshCrc } from '../../src/protocol/records/batch.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { DATA } from '../../src/simulation/simulated-node.ts'
import { causesOf, explained, run, write } from '../broker/explain/staging.ts'
import { onCluster, onTopic } from '../broker/security/acls/row.ts'
import { aclOf } from '../broker/security/acls/session.ts'
import { addAcls } from '../client/admin-calls.ts'
import { sluiceIn } from './simulated-terminal.ts'

const SEGMENT = `${DATA}/orders-0/00000000000000000000.log`

/** Writes 30 batches of one record. */
async function stage({ nodes = 3, replicas = nodes, configs = {} } = {}) {
  const { cluster: world, simulation } = await openSimulation(
    { nodes, configs: { 'log.verification.interval.ms': -1, ...configs } },
    hostTurn,
  )
  await run(world, `topic create orders -p 1 -r ${replicas}`)
  await run(world, `partition reassign orders --to ${world.nodes.slice(0, replicas)} --exactly --execute`)
  for (let index = 0; index < 30; index++) await write(world, 'orders', 1, { value: `record ${index}` })
  // A broker that still had the batches in memory would repair from there.
  for (const id of world.nodes) await world.restart(id)
  await world.advance('15s')

  function alter(nodeId, offset, fixesChecksum = false) {
    const node = simulation.node(nodeId)
    const bytes = Buffer.from(node.segmentBytes('orders', 0))
    let position = 0
    while (baseOffset(bytes, position) < offset) position += batchSizeBytes(bytes, position)
    bytes[position + batchSizeBytes(bytes, position) - 3] ^= 1
    if (fixesChecksum) refreshCrc(bytes, position)
    node.disk.corrupt(SEGMENT, 0, bytes)
  }
  async function json(words) {
    const { output, exitCode } = await sluiceIn(world, `${words} -o json`)
    return { exitCode, result: JSON.parse(output) }
  }
  const copyCount = () =>
    new Set(simulation.nodes.map((node) => node.segmentBytes('orders', 0).toString('hex'))).size
  return {
    world,
    simulation,
    alter,
    json,
    copyCount,
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  }
}

it('repairs records that no client reads, without a command', async () => {
  await using staged = await stage({ configs: { 'log.verification.interval.ms': 1_000 } })
  const { world, alter, copyCount } = staged
  for (const id of world.nodes) alter(id, 5 * id)
  expect(copyCount()).toBe(3)
  await world.advance('5s')
  expect(copyCount()).toBe(1)
  await run(world, 'cluster health')
})

it('verifies every replica, and reports what that repaired', async () => {
  await using staged = await stage()
  const { world, alter, json, copyCount } = staged
  alter(2, 10)
  expect(await sluiceIn(world, 'partition verify orders')).toMatchObject({
    exitCode: 0,
    output: expect.stringMatching(
      /^orders-0: broker 2 was corrupt at offset 10, and is repaired.\n.*1 repaired\n$/,
    ),
  })
  expect(copyCount()).toBe(1)
  expect(await json('partition verify')).toMatchObject({
    exitCode: 0,
    result: [{ topic: 'orders', status: 'valid' }],
  })
})

it('narrows a difference with valid checksums to its offsets', async () => {
  await using staged = await stage()
  const { alter, json } = staged
  alter(3, 17, true)
  const difference = { kind: 'content', fromOffset: 17, toOffset: 18 }
  const differences = [1, 2].map((id) => ({ ...difference, brokerIds: [id, 3] }))
  expect(await json('partition verify orders --partitions 0')).toMatchObject({
    exitCode: 2,
    result: [{ status: 'different', differences }],
  })
})

it('accepts replicas with other segments and another degree of compaction', async () => {
  await using staged = await stage({ configs: { 'log.cleaner.backoff.ms': 500 } })
  const { world, simulation } = staged
  const client = new Client(world.client())
  await run(world, 'topic create prices -p 1 -r 3 --config cleanup.policy=compact')
  await world.settled(
    client.admin.alterConfigs([{ type: 'broker', name: '2', set: { 'log.roll.ms': '1000' } }]),
  )
  const producer = client.producer()
  // More batches than one digest covers.
  for (let index = 0; index < 4_200; index++)
    await world.settled(
      producer.send('prices', {
        key: `${index % 7 === 0 ? index : 'hot'}`,
        value: index % 5 === 0 ? null : 'x',
        timestampMs: world.nowMs,
      }),
    )
  await world.advance('5s')
  const [whole, compacted] = [1, 2].map((id) => simulation.node(id).wholeLog('prices', 0).length)
  expect(compacted).toBeLessThan(whole)

  const progress = []
  const results = await world.settled(
    client.admin.verifyPartitions(['orders', 'prices'], { onProgress: (one) => progress.push(one) }),
  )
  expect(results.map(({ status }) => status)).toEqual(['valid', 'valid'])
  expect(progress.at(-1)).toMatchObject({ topic: 'prices', doneCount: 1, partitionCount: 2 })
}, 60_000)

it('refuses what does not exist, and offsets that are none', async () => {
  await using staged = await stage({ nodes: 1 })
  const { world } = staged
  for (const words of ['verify nothing', 'verify orders --partitions 1', 'discard-corrupt orders 1'])
    expect(await sluiceIn(world, `partition ${words}`)).toMatchObject({
      exitCode: 3,
      errors: expect.stringContaining('UNKNOWN_TOPIC'),
    })
  for (const offset of [Number.NaN, -2, 0.5, 2 ** 60])
    for (const api of [verifyReplica, digestReplica]) {
      const request = {
        topic: 'orders',
        partition: 0,
        offset,
        fromOffset: offset,
        toOffset: 9,
        listsBatches: true,
      }
      expect(await world.settled(world.client().request(1, api, request))).toMatchObject({ errorCode: 42 })
    }
})

it('shows a batch that is corrupt everywhere on every node, and discards only that', async () => {
  await using staged = await stage()
  const { world, alter, json } = staged
  for (const id of world.nodes) alter(id, 10)
  alter(1, 11)
  expect(await json('partition verify orders')).toMatchObject({
    exitCode: 2,
    result: [{ status: 'corrupt' }],
  })
  await world.advance('3s')
  for (const id of world.nodes) {
    const { result } = await json(`cluster health --bootstrap node-${id}:9092`)
    expect(result.corruptions).toMatchObject(
      world.nodes.map((brokerId) => ({ brokerId, fromOffset: 10, state: 'no-copy' })),
    )
    expect(result.nodes.map(({ restartObstacle }) => restartObstacle)).toEqual([null, null, null])
  }

  const lost = world.nodes.map((brokerId) => ({ brokerId, fromOffset: 10, toOffset: 11, keptAt: null }))
  expect(await json('partition discard-corrupt orders 0')).toMatchObject({
    exitCode: 0,
    result: { executed: false, lost },
  })
  const kept = lost.map((range) => ({ ...range, keptAt: expect.any(String) }))
  expect(await json('partition discard-corrupt orders 0 --execute')).toMatchObject({
    exitCode: 0,
    result: { lost: kept },
  })
  await world.advance('3s')
  await run(world, 'cluster health')
  await run(world, 'partition verify')
  const { output } = await sluiceIn(world, 'consume orders')
  expect(output.match(/record \d+/g)).toHaveLength(29)
})

it.each(['returns', 'is given up'])('discards nothing until the replica that is down %s', async (ending) => {
  await using staged = await stage()
  const { world, alter, copyCount } = staged
  await world.kill(3)
  await world.advance('5s')
  expect(await sluiceIn(world, 'partition verify')).toMatchObject({
    exitCode: 1,
    output: expect.stringContaining('Broker 3 did not verify 1 replica: it is down'),
  })
  for (const id of [1, 2]) alter(id, 10)
  expect((await sluiceIn(world, 'partition verify')).output).toContain('The repair is waiting')
  expect(await sluiceIn(world, 'partition discard-corrupt orders 0 --execute')).toMatchObject({
    exitCode: 1,
    output: expect.stringContaining('Broker 3 may have a valid copy'),
    errors: expect.stringContaining('nothing was discarded'),
  })

  if (ending === 'is given up')
    await run(world, 'partition discard-corrupt orders 0 --execute --ignore-unreachable')
  await world.restart(3)
  await world.advance('40s')
  expect(copyCount() === 1).toBe(ending === 'returns')
  expect((await sluiceIn(world, 'partition verify')).exitCode).toBe(ending === 'returns' ? 0 : 2)
})

it("blames the leader's corruption for a new replica and a group that cannot pass it", async () => {
  await using staged = await stage({ replicas: 1 })
  const { world, alter } = staged
  const { admin } = new Client(world.client())
  await world.settled(admin.alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 10 }]))
  alter(1, 10)
  await world.settled(admin.alterReassignments([{ topic: 'orders', partition: 0, replicas: [1, 2] }]))
  await world.advance('15s')
  expect(causesOf((await explained(world, 'topic orders')).findings)).toEqual([
    'log-corrupt',
    'replication-corrupt',
  ])
  expect(causesOf((await explained(world, 'group billing')).findings)).toContain('log-corrupt')

  await run(world, 'partition discard-corrupt orders 0 --execute')
  await world.advance('15s')
  expect(await world.settled(admin.listReassignments())).toEqual([])
})

it('makes an only replica writable again that a crash left unusable', async () => {
  await using staged = await stage({ nodes: 1 })
  const { world, alter } = staged
  for (let index = 30; index < 35; index++) await write(world, 'orders', 1, { value: `record ${index}` })
  await world.kill(1)
  alter(1, 32)
  await world.restart(1)
  await world.advance('5s')
  for (const words of ['cluster health', 'explain topic orders'])
    expect((await sluiceIn(world, words)).output).toContain('is corrupt at offset 32, and takes no writes')
  expect((await sluiceIn(world, 'partition verify orders')).exitCode).toBe(2)

  await run(world, 'partition discard-corrupt orders 0 --execute')
  await write(world, 'orders', 1, { value: 'record 35' })
  expect((await sluiceIn(world, 'consume orders')).output.match(/record \d+/g)).toHaveLength(35)
  await world.advance('1s')
  await run(world, 'cluster health')
})

it('needs rights on the cluster and the topic, and names no hidden topic', async () => {
  const configs = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': true }
  await using staged = await stage({ nodes: 1, configs })
  const { world, alter } = staged
  alter(1, 10)
  const rights = {
    '*': [onCluster('DESCRIBE')],
    owner: [onTopic('ALL', '', 'orders')],
    operator: [onCluster('ALTER')],
    checker: [onCluster('ALTER'), onTopic('WRITE', '', 'orders')],
    admin: [onCluster('ALTER'), onTopic('DELETE', '', 'orders')],
  }
  const acls = Object.entries(rights).flatMap(([host, needs]) =>
    needs.map((need) => ({ ...aclOf(need), principal: 'User:ANONYMOUS', host })),
  )
  await world.settled(addAcls(world.client(), acls))

  const request = {
    topic: 'orders',
    partition: 0,
    offset: 0,
    fromOffset: 0,
    toOffset: 9,
    listsBatches: false,
    validateOnly: true,
    ignoresUnreachable: false,
  }
  const expected = { owner: [31, 31, 31], operator: [29, 29, 29], checker: [0, 0, 29], admin: [0, 0, 0] }
  for (const [host, codes] of Object.entries(expected)) {
    const client = world.client(host)
    const responses = await world.settled(
      Promise.all(
        [verifyReplica, digestReplica, discardCorrupt].map((api) => client.request(1, api, request)),
      ),
    )
    expect(responses.map(({ errorCode }) => errorCode)).toEqual(codes)
  }

  await world.advance('2s')
  const { output } = await sluiceIn(world, 'cluster health -o json')
  expect(output).toContain('its logs have 1 corrupt range')
  expect(output).not.toContain('orders')
})
