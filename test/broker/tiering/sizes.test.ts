/** What the CLI, the console, usage, the balancer and `sluice explain` say about a tiered topic. */
import { describe, expect, it } from 'vitest'
import { decodePage } from '../../../src/coordination/usage/page.ts'
import { costOf, isPriced, parsePriceList } from '../../../src/formats/price-list.ts'
import { pause } from '../../../src/runtime/scheduling/waiting.ts'
import { loadTopics } from '../../../src/services/console/monitoring/topics.ts'
import { startStage } from '../backup/support/stage.ts'

const MINUTE_MS = 60_000
const VALUE = 'x'.repeat(1_000)
const BATCH_BYTES = 1_070
const LOCAL_BYTES = 15 * BATCH_BYTES
const REMOTE_BYTES = 50 * BATCH_BYTES

/** `events` has 55 records in segments of ten. Five segments are uploaded, and the log starts at offset 40. */
async function startTiered(settings = {}, nodes = 1) {
  const stage = await startStage({
    nodes,
    settings: { 'backup.enable': 'false', 'remote.log.storage.system.enable': 'true', ...settings },
  })
  const { admin, client, run, until } = stage
  const configs = {
    'remote.storage.enable': 'true',
    'segment.ms': String(9.5 * MINUTE_MS),
    'local.retention.bytes': String(10 * BATCH_BYTES),
  }
  const layout = { partitions: 1, replicationFactor: Math.min(2, nodes) }
  await run(
    admin.createTopics([
      { name: 'events', ...layout, configs },
      { name: 'plain', ...layout },
    ]),
  )

  const producer = client.producer({ compression: 'none' })
  let timestampMs = stage.clock.wallMs() - 100 * MINUTE_MS
  const nextRecord = () => {
    timestampMs += MINUTE_MS
    return { value: VALUE, timestampMs }
  }
  const write = async (count: number, topic = 'events') => {
    for (let index = 0; index < count; index++) await run(producer.send(topic, nextRecord()))
  }
  const json = async (words: string) => JSON.parse((await stage.sluice(`${words} -o json`)).output)
  await write(1, 'plain')
  await write(55)
  await until(
    async () =>
      expect(await json('topic describe events')).toMatchObject([
        { startOffset: 0, localBytes: LOCAL_BYTES, remoteBytes: REMOTE_BYTES },
      ]),
    10_000,
  )

  return {
    ...stage,
    nextRecord,
    write,
    json,
    alter: (set) => run(admin.alterConfigs([{ type: 'topic', name: 'events', set }])),
    async explain(words = 'topic events') {
      const { findings } = await json(`explain ${words}`)
      return Object.fromEntries(findings.map(({ cause, message }) => [cause, message]))
    },
  }
}

describe('sizes', () => {
  it('are in the CLI and the console, and a topic without tiering has no remote size', async () => {
    using stage = await startTiered({ 'log.retention.check.interval.ms': '1000' }, 2)
    const sizes = [
      { localBytes: LOCAL_BYTES, remoteBytes: REMOTE_BYTES },
      { localBytes: BATCH_BYTES, remoteBytes: null },
    ]
    expect(await stage.json('topic list --sizes')).toMatchObject(sizes)
    expect((await stage.sluice('topic describe events')).output).toMatch(/ 55 +16,?050 +53,?500\n/)
    expect((await stage.json('topic describe plain'))[0]).not.toHaveProperty('remoteBytes')

    const views = sizes.map(({ localBytes, remoteBytes }) => ({ sizeBytes: localBytes, remoteBytes }))
    await stage.until(async () => {
      const { topics } = await stage.run(loadTopics(stage.cluster, ['events', 'plain']))
      expect(topics).toMatchObject(views.map((view) => ({ ...view, partitions: [view] })))
    })
  })

  it('count for the balancer only if they are local', async () => {
    using stage = await startTiered({ 'balancer.enable': 'false' }, 2)
    await stage.until(async () => {
      const { brokers } = await stage.json('cluster balance')
      expect(brokers.reduce((sum, { before }) => sum + before.bytes, 0)).toBe(2 * (LOCAL_BYTES + BATCH_BYTES))
    })
  })
})

describe('usage', () => {
  it('meters both tiers, each once for all replicas', async () => {
    using stage = await startTiered({ 'usage.metering.enable': 'true' }, 2)
    const [before] = await stage.json('usage --by topic')
    await stage.run(pause(stage.clock, 72_000))
    const [after, plain] = await stage.json('usage --by topic')

    const meanBytes = (name: string) => (after[name] - before[name]) * 50
    expect(meanBytes('storedByteHours') / LOCAL_BYTES).toBeCloseTo(1, 1)
    expect(meanBytes('remoteByteHours') / REMOTE_BYTES).toBeCloseTo(1, 1)
    expect(plain).toMatchObject({ topic: 'plain', remoteByteHours: 0 })
    expect((await stage.sluice('usage --by topic -o csv')).output).toMatch(
      /^topic,bytesIn,bytesOut,storedByteHours,remoteByteHours\n/,
    )
  })

  it('reads a page from before tiered storage', () => {
    const row = { topic: 't', principal: null, bytesIn: 0, bytesOut: 0, storedByteHours: 5 }
    const page = Buffer.from(JSON.stringify({ version: 0, hourMs: 0, id: '1/a/0', rows: [row] }))
    expect(decodePage(page).rows).toEqual([{ ...row, remoteByteHours: 0 }])
  })

  it('has a price for each tier, and guesses none', () => {
    const header = 'topic,per_gib_in,per_gib_out,per_gib_month'
    const gibMonth = 730 * 2 ** 30
    const row = {
      topic: 't',
      bytesIn: 0,
      bytesOut: 0,
      storedByteHours: gibMonth,
      remoteByteHours: 10 * gibMonth,
    }
    expect(costOf(parsePriceList(Buffer.from(`${header},per_gib_month_remote\n*,0,0,100,2`)), row)).toBe(120)

    const localOnly = parsePriceList(Buffer.from(`${header}\n*,0,0,100`))
    expect(isPriced(localOnly, row)).toBe(false)
    expect(() => costOf(localOnly, row)).toThrow('Add the column per_gib_month_remote')
  })
})

describe('sluice explain', () => {
  it('tells local retention from that of both tiers', async () => {
    using stage = await startTiered({ 'remote.log.manager.task.interval.ms': '3600000' })
    expect(await stage.explain()).toEqual({
      'retention-local': expect.stringMatching(
        /disk holds 16050 bytes, and tiered storage 53500.*offsets 40 to 49.*local.retention.bytes \(10700\)/,
      ),
      'retention-not-expired': expect.stringMatching(/in tiered storage \(up to offset 9\).*expires in 7 d/),
    })

    await stage.alter({ 'retention.ms': '-1', 'retention.bytes': '100000' })
    expect((await stage.explain())['retention-within-size']).toContain(`both tiers hold ${55 * BATCH_BYTES}`)
    await stage.alter({ 'retention.ms': '1' })
    expect(await stage.explain()).toHaveProperty('retention-tiered-due')
  })

  it('reports a store that is down, also to a group that needs it, until it is back', async () => {
    using stage = await startTiered()
    for (const [groupId, offset] of [
      ['behind', 5],
      ['near', 45],
    ] as const)
      await stage.run(stage.admin.alterGroupOffsets(groupId, [{ topic: 'events', partition: 0, offset }]))
    stage.store.faults = { isDown: true }
    await stage.write(20)

    await stage.until(async () =>
      expect(await stage.explain()).toMatchObject({
        'tiering-failing': expect.stringMatching(
          /did not respond.*disks fill up.*offsets 0 to 39.*cannot be read.*from offset 40 on are not affected/,
        ),
        'tiering-pending': '2 closed segment(s) of 21400 bytes stay on disk until they are uploaded',
      }),
    )
    expect(await stage.explain('group behind')).toHaveProperty('tiering-failing')
    expect(await stage.explain('group near')).not.toHaveProperty('tiering-failing')

    stage.store.faults = {}
    await stage.until(async () =>
      expect(Object.keys(await stage.explain())).toEqual(['retention-local', 'retention-not-expired']),
    )
  })

  it('says why closed segments are not uploaded', async () => {
    using stage = await startTiered()
    const producer = stage.client.producer({ transactionalId: 'open' })
    const transaction = await stage.run(Promise.resolve(producer.beginTransaction()))
    await stage.run(transaction.send('events', stage.nextRecord()))
    await stage.write(10)
    expect((await stage.explain())['tiering-unstable']).toContain('last stable offset 55')

    await stage.alter({ 'remote.log.copy.disable': 'true', 'local.retention.bytes': '-2' })
    expect(await stage.explain()).toHaveProperty('tiering-copy-disabled')
  })
})
