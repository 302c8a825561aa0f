/** Records with month-old timestamps stay for their retention, and no longer, whatever happens to their replicas. */
import { describe, expect, it } from 'vitest'
import { json, RESTORE, successorOf } from '../../broker/backup/support/shop.ts'
import { startStage } from '../../broker/backup/support/stage.ts'
import { startEmpty } from '../../broker/tiering/support/archive.ts'

const MONTH_MS = 30 * 86_400_000
const RETENTION_MS = 90_000
/** A check of retention, and its way to the client. */
const MARGIN_MS = 5_000
const SETTINGS = {
  'log.retention.check.interval.ms': '1000',
  'balancer.enable': 'false',
  'auto.leader.rebalance.enable': 'false',
}
const CONFIGS = { 'retention.ms': String(RETENTION_MS) }

const passUntil = (stage, wallMs: number) => stage.simulation.pass(wallMs - stage.clock.wallMs())

async function startOffsetOf(stage): Promise<number> {
  const [{ offset }] = await stage.run(stage.admin.listOffsets(['t'], 'earliest'))
  return offset
}

async function expectExpiry(stage, arrivedMs: number, endOffset = 1): Promise<void> {
  expect(stage.clock.wallMs()).toBeLessThan(arrivedMs + RETENTION_MS - MARGIN_MS)
  await passUntil(stage, arrivedMs + RETENTION_MS - MARGIN_MS)
  const before = await startOffsetOf(stage)
  await passUntil(stage, arrivedMs + RETENTION_MS + MARGIN_MS)
  expect({ before, after: await startOffsetOf(stage) }).toEqual({ before: 0, after: endOffset })
}

/** The record has arrived half a minute ago. */
async function startBackfilled(replicas: number[], nodes = 3) {
  const stage = await startStage({ nodes, settings: SETTINGS })
  await stage.run(stage.admin.createTopics([{ name: 't', replicas: [replicas], configs: CONFIGS }]))
  const arrivedMs = stage.clock.wallMs()
  await stage.run(stage.client.producer().send('t', { value: 'old', timestampMs: arrivedMs - MONTH_MS }))
  await stage.simulation.pass(30_000)
  const partition = async () => (await stage.run(stage.admin.describeTopics(['t'])))[0].partitions[0]
  return Object.assign(stage, { arrivedMs, partition })
}

async function reassign(stage, replicas: number[]): Promise<void> {
  await stage.run(stage.admin.alterReassignments([{ topic: 't', partition: 0, replicas }]))
  await stage.until(async () => expect((await stage.partition()).replicas).toEqual(replicas))
}

describe('a backfill expires on time after', () => {
  it.each(['stop', 'kill', 'losePower'])('a restart (%s)', async (how) => {
    using stage = await startBackfilled([1], 1)
    await stage.run(Promise.resolve(stage.simulation.node(1)[how]()))
    await stage.simulation.start()
    await expectExpiry(stage, stage.arrivedMs)
  })

  it("the leader's death", async () => {
    using stage = await startBackfilled([1, 2, 3])
    stage.simulation.node(1).kill()
    await expectExpiry(stage, stage.arrivedMs)
  })

  it('a reassignment, and a power loss of the new replica', async () => {
    using stage = await startBackfilled([1])
    await reassign(stage, [2])
    await stage.simulation.pass(6_000)
    stage.simulation.node(2).losePower()
    await stage.simulation.start()
    await expectExpiry(stage, stage.arrivedMs)
  })

  it('a copy to an emptied disk', async () => {
    using stage = await startBackfilled([1, 2, 3])
    stage.simulation.node(2).kill()
    stage.simulation.node(2).wipe()
    await stage.simulation.pass(5_000)
    await stage.simulation.start()
    await stage.until(async () => expect((await stage.partition()).isr).toContain(2))
    await reassign(stage, [2])
    await expectExpiry(stage, stage.arrivedMs)
  })

  it('the restore of its topic', async () => {
    using stage = await startBackfilled([1, 2, 3])
    await json(stage, 'backup create')
    await stage.run(stage.admin.deleteTopics(['t']))
    await json(stage, 'topic restore t')
    await stage.run(stage.simulation.node((await stage.partition()).leader).stop())
    await expectExpiry(stage, stage.arrivedMs)
  })

  it('the restore of its cluster', async () => {
    using source = await startBackfilled([1], 1)
    await json(source, 'backup create')
    using next = successorOf(source, { settings: SETTINGS })
    await passUntil(next, source.clock.wallMs())
    await json(next, `${RESTORE} --execute`)
    await next.simulation.start()
    await expectExpiry(next, source.arrivedMs)
  })

  it('a forward jump of all clocks, in which it arrived, was corrected', async () => {
    using stage = await startStage({ nodes: 1, settings: SETTINGS })
    await stage.run(stage.admin.createTopics([{ name: 't', partitions: 1, configs: CONFIGS }]))
    const { clockErrors } = stage.simulation.node(1)
    clockErrors.skewMs = MONTH_MS
    await stage.run(stage.client.producer().send('t', { value: 'old', timestampMs: 1 }))
    await stage.simulation.pass(10_000)
    clockErrors.skewMs = 0
    await expectExpiry(stage, stage.clock.wallMs())
  })
})

describe('a tiered backfill', () => {
  const TIERED = { ...CONFIGS, 'local.retention.bytes': '-2', 'local.retention.ms': '40000' }

  /** The upload comes 20 s after the records. */
  async function startTiered(settings = {}) {
    const archive = await startEmpty({
      settings: { ...SETTINGS, ...settings },
      configs: { ...TIERED, 'remote.storage.enable': 'false' },
    })
    const arrivedMs = archive.clock.wallMs()
    await archive.write(0, 25, { timestampOf: () => arrivedMs - MONTH_MS })
    await archive.simulation.pass(20_000)
    await archive.alter({ 'remote.storage.enable': true })
    return Object.assign(archive, { arrivedMs })
  }

  it('leaves the disk and then the bucket by its arrival', async () => {
    using archive = await startTiered()
    await passUntil(archive, archive.arrivedMs + 35_000)
    expect(await archive.offsetAt(-4)).toBe(0)
    await passUntil(archive, archive.arrivedMs + 50_000)
    expect(await archive.offsetAt(-4)).toBe(25)
    expect((await archive.sluice('explain topic t')).output).toMatch(
      /old by its arrival, so it expires in \d+ s/,
    )
    await expectExpiry(archive, archive.arrivedMs, 25)
  })

  it('keeps its arrival in the restore of its topic', async () => {
    using archive = await startTiered({ 'backup.enable': 'true' })
    await archive.untilLocalStart(25)
    await json(archive, 'backup create')
    await archive.run(archive.admin.deleteTopics(['t']))
    await json(archive, 'topic restore t')
    await expectExpiry(archive, archive.arrivedMs, 25)
  })

  it('does not expire by its timestamps when the manifest is lost', async () => {
    using archive = await startTiered()
    await archive.untilLocalStart(25)
    await archive.run(archive.simulation.node(1).stop())
    for (const key of archive.keys('.manifest')) archive.store.objects.delete(key)
    await archive.simulation.start()
    await passUntil(archive, archive.arrivedMs + RETENTION_MS - MARGIN_MS)
    expect(await archive.numbers()).toHaveLength(25)
    await archive.until(async () => expect(await startOffsetOf(archive)).toBe(25), 2 * RETENTION_MS)
  })

  it('is deleted from the bucket with retention.basis=timestamp', async () => {
    using archive = await startTiered()
    await archive.untilLocalStart(25)
    await archive.alter({ 'retention.basis': 'timestamp' })
    await archive.simulation.pass(MARGIN_MS)
    expect(await startOffsetOf(archive)).toBe(25)
  })
})

it('retention.basis=timestamp deletes a backfill at once, after a preview', async () => {
  using stage = await startBackfilled([1], 1)
  const alter = (flags: string) => stage.sluice(`topic alter t --set retention.basis=${flags}`)
  expect((await alter('never')).errors).toContain('arrival, timestamp')
  const preview = await alter('timestamp --dry-run')
  expect(preview.output + preview.errors).toMatch(
    /counts from timestamps instead of arrival; this deletes up to 1 record/,
  )
  await stage.simulation.pass(MARGIN_MS)
  expect(await startOffsetOf(stage)).toBe(0)

  expect(await alter('timestamp --execute')).toMatchObject({ exitCode: 0 })
  await stage.simulation.pass(MARGIN_MS)
  expect(await startOffsetOf(stage)).toBe(1)
})
