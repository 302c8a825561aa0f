/** `sluice explain topic|partition`: each cause of a small ISR, a stuck `read_committed` and a retained segment is staged. */
import { describe, expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { sluiceIn } from '../../cli/simulated-terminal.ts'
import { causesOf, explained, run, write } from './staging.ts'

async function findingsOf(world, kind = /./) {
  return (await explained(world, 'partition orders 0')).findings.filter(({ cause }) => kind.test(cause))
}

const NOT_RETENTION = /^(?!retention)/

describe('the ISR', () => {
  async function start(replicas: string, configs = {}) {
    const world = await startSimulation({ nodes: 3, configs })
    await run(world, 'topic create orders -p 1 -r 1 --config min.insync.replicas=2')
    await run(world, `partition reassign orders --to ${replicas} --exactly --execute`)
    await sluiceIn(world, 'partition elect-leader orders')
    return world
  }

  it('names a dead broker, now and in the history', async () => {
    await using world = await start('1,2,3')
    await world.kill(3)
    await world.advance('5s')
    expect(await findingsOf(world)).toMatchObject([
      { cause: 'broker-fenced', message: 'Replica 3 is not in the ISR: its broker is fenced' },
    ])
    await world.restart(3)
    await world.advance('5s')
    const { findings, history } = await explained(world, 'topic orders')
    expect(findings).toEqual([])
    expect(causesOf(history).slice(-2)).toEqual(['broker-fenced', 'follower-caught-up'])
  })

  it('names a follower that cannot reach its leader', async () => {
    await using world = await start('1,2,3')
    const { admin } = new Client(world.client())
    const { leaderId: controller } = await world.settled(admin.describeQuorum())
    const [leader, follower] = world.nodes.filter((id) => id !== controller)
    await run(world, `partition reassign orders --to ${leader},${follower},${controller} --exactly --execute`)
    await sluiceIn(world, 'partition elect-leader orders')
    await world.partition([leader], [follower])
    await write(world, 'orders', 5)
    await world.advance('3s')
    const { findings, history } = await explained(world, 'topic orders')
    expect(findings[0]).toMatchObject({
      cause: 'follower-silent',
      message: expect.stringContaining(`Replica ${follower}`),
    })
    expect(history.at(-1).cause).toBe('follower-silent')
  })

  it('says what an ISR below its minimum stops, and when a partition is offline', async () => {
    await using world = await start('1,2')
    await world.kill(2)
    await world.advance('5s')
    expect(causesOf(await findingsOf(world))).toEqual(['under-min-isr', 'broker-fenced'])
    await using single = await start('1')
    await single.kill(1)
    await single.advance('5s')
    expect(causesOf(await findingsOf(single))).toEqual(['partition-offline'])
  })

  it('names the throttle of a reassignment', async () => {
    await using world = await start('1')
    await write(world, 'orders', 40, { value: Buffer.alloc(200_000) })
    await run(world, 'partition reassign orders --to 1,2 --exactly --execute --throttle 10000 --no-wait')
    await world.advance('3s')
    expect(causesOf(await findingsOf(world, NOT_RETENTION))).toEqual(['follower-throttled'])
  })
})

describe('read_committed', () => {
  const configs = {
    'transaction.partition.verification.enable': false,
    'authorizer.class.name': 'StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true,
  }

  it('names an open transaction, unless the user may not describe it', async () => {
    await using world = await startSimulation({ nodes: 3, topics: ['orders'], configs })
    await write(world, 'orders', 2)
    const transaction = await world.settled(
      new Client(world.client()).producer({ transactionalId: 'pay' }).beginTransaction(),
    )
    await world.settled(transaction.send('orders', { value: 'x' }))
    await world.advance('20s')
    expect(await findingsOf(world, NOT_RETENTION)).toMatchObject([
      {
        cause: 'transaction-open',
        message: expect.stringMatching(
          /stop at offset 2 of 3, because of transaction "pay", which has been open for 20 s/,
        ),
      },
    ])
    await run(world, 'acl add alice --transactional-id pay --operation describe')
    const [hidden] = await findingsOf(world, NOT_RETENTION)
    expect(hidden.cause).toBe('transaction-open')
    expect(hidden.message).not.toContain('pay')
  })

  it('finds a hanging transaction, and its remedy works', async () => {
    await using world = await startSimulation({ topics: ['orders'], configs })
    const client = world.client()
    const header = { isTransactional: true, producerId: 777n, producerEpoch: 0, baseSequence: 0 }
    const records = buildBatch([{ key: null, value: null, timestampMs: world.nowMs }], header)
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
    const body = { transactionalId: 'any', acks: -1, timeoutMs: 1_000, topicData }
    await world.settled(client.request(null, produce, body, { versionMax: 11 }))
    expect(causesOf(await findingsOf(world, NOT_RETENTION))).toEqual(['transaction-hanging'])
    await run(world, 'transaction abort -t orders -p 0 --start-offset 0 --execute')
    expect(await findingsOf(world, NOT_RETENTION)).toEqual([])
  })
})

describe('retention', () => {
  const HOUR_MS = 3_600_000

  it.each([
    ['retention-compact-only', { 'cleanup.policy': 'compact' }, 'cleanup.policy does not include delete'],
    ['retention-unlimited', { 'retention.ms': -1 }, 'both -1'],
    ['retention-within-size', { 'retention.ms': -1, 'retention.bytes': 9_000 }, '0 of the 9000 bytes'],
    ['retention-active-segment', { 'retention.ms': 3 * HOUR_MS }, 'expires in 3 h'],
    [
      'retention-not-expired',
      { 'segment.ms': HOUR_MS },
      '(offsets 0 to 0) is deleted as a whole. Its newest record is 2 h old',
    ],
    [
      'retention-future-timestamp',
      { 'message.timestamp.after.max.ms': 100 * HOUR_MS },
      '3 d in the future',
      72,
    ],
    ['retention-due', { 'retention.ms': HOUR_MS, 'segment.ms': HOUR_MS }, 'retention runs every 5 h'],
  ])('%s', async (cause, topicConfigs, text, hoursAhead = 0) => {
    await using world = await startSimulation({
      topics: [{ name: 'orders', configs: topicConfigs }],
      configs: { 'log.retention.check.interval.ms': 5 * HOUR_MS },
    })
    await write(world, 'orders', 1, { key: 'k' })
    await world.advance(2 * HOUR_MS + 1_000)
    await write(world, 'orders', 1, { key: 'k', timestampMs: world.nowMs + hoursAhead * HOUR_MS })
    const compaction = cause === 'retention-compact-only' ? [{ cause: 'compaction-pending' }] : []
    expect(await findingsOf(world)).toMatchObject([
      { cause, message: expect.stringContaining(text) },
      ...compaction,
    ])
  })

  it('says when a delayed record is due, and that retention waits for it', async () => {
    const configs = { 'delivery.delay.ms': 3 * HOUR_MS, 'retention.bytes': 0 }
    await using world = await startSimulation({ topics: [{ name: 'orders', configs }] })
    await write(world, 'orders', 1)
    await world.advance(HOUR_MS - 1_000)
    expect(await findingsOf(world)).toMatchObject([
      { cause: 'retention-delayed' },
      {
        cause: 'delivery-delayed',
        message: expect.stringMatching(/offsets 0 to 0. The first is due in 2 h/),
      },
    ])
  })

  it('says that a compaction is overdue', async () => {
    const configs = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': HOUR_MS }
    await using world = await startSimulation({
      topics: [{ name: 'orders', configs }],
      configs: { 'log.cleaner.enable': false },
    })
    await write(world, 'orders', 1, { key: 'k' })
    await world.advance(3 * HOUR_MS)
    expect(await findingsOf(world)).toMatchObject([{ remedy: null }, { cause: 'compaction-overdue' }])
  })

  it('names the high watermark if it holds a segment back', async () => {
    const topics = [
      { name: 'orders', replicationFactor: 2, configs: { 'min.insync.replicas': 2, 'retention.ms': 1_000 } },
    ]
    await using world = await startSimulation({ nodes: 3, topics })
    const client = new Client(world.client())
    const [{ partitions }] = await world.settled(client.admin.describeTopics(['orders']))
    await world.kill(partitions[0].replicas[1])
    await world.advance('5s')
    await world.settled(client.producer({ acks: 1, idempotent: false }).send('orders', { value: 'x' }))
    await world.advance('5s')
    expect(causesOf(await findingsOf(world, /^retention/))).toEqual(['retention-uncommitted'])
  })
})

it('summarizes the partitions that share a cause, and rejects what does not exist', async () => {
  await using world = await startSimulation({ topics: [{ name: 'orders', partitions: 5 }] })
  for (const partition of [0, 1, 2, 3, 4]) await write(world, 'orders', 1, { partition })
  const { output } = await sluiceIn(world, 'explain topic orders')
  expect(output).toMatch(
    /^Topic orders\n\nretention-active-segment\n( {2}orders-\d: .*\n){3} {2}… and 2 more \(--all\)\n {2}Remedy: /,
  )
  for (const words of ['partition orders 5', 'topic none', 'group none'])
    expect(await sluiceIn(world, `explain ${words}`)).toMatchObject({ exitCode: 3, output: '' })
})
