/** The background verification: what it finds, repairs and reports. */
import { describe, expect, it } from 'vitest'
import { json, keysIn, send, startShop, valuesOf, warningsOf } from '../backup/support/shop.ts'
import { range, SWEPT_MS, startArchive, startEmpty } from '../tiering/support/archive.ts'
import {
  BACKED_UP,
  bucketStatus,
  flipBit,
  logOf,
  restart,
  untilQuiet,
  untilWarning,
  VERIFYING,
} from './support.ts'

const LOCAL = { 'local.retention.bytes': '-2' }
const DAMAGES = [
  ['deleted', ({ store }, key) => store.objects.delete(key)],
  ['altered', flipBit],
  [
    'truncated after its first block',
    ({ store }, key) => {
      const body = store.objects.get(key)
      store.objects.set(key, body.subarray(0, 18 + body.readUInt32BE(10)))
    },
  ],
  ['archived', ({ store }, key) => store.archivedKeys.add(key)],
]

const largestPack = (stage) =>
  keysIn(stage, '/packs/').sort(
    (a, b) => stage.store.objects.get(b).length - stage.store.objects.get(a).length,
  )[0]
const untilRewritten = (stage, key: string) =>
  stage.until(() =>
    logOf(stage)
      .split('\n')
      .some((line) => line.includes(key) && line.includes('written again')),
  )
const untilStatus = (stage, exitCode: number) =>
  stage.until(async () => (await stage.sluice('backup status')).exitCode === exitCode)
const damagedIds = async (stage) =>
  (await json(stage, 'backup list')).filter(({ isDamaged }) => isDamaged).map(({ id }) => id)

/** Backs up one more record and deletes its topic. Only the returned point uses the pack. */
async function lastPackOfOrders(shop) {
  await send(shop, 'orders', ['latest'])
  const point = await json(shop, 'backup create')
  await shop.run(shop.admin.deleteTopics(['orders']))
  return { point, key: keysIn(shop, '/packs/').find((key) => shop.store.objects.get(key).includes('latest')) }
}

describe('a pack', () => {
  it.each(DAMAGES)('that was %s is written again, so that old points restore', async (_, damage) => {
    using shop = await startShop({ settings: { ...VERIFYING, 'backup.key.file': '/key' } })
    const key = largestPack(shop)
    damage(shop, key)
    await untilRewritten(shop, key)
    await untilStatus(shop, 0)
    await json(shop, `backup verify --point ${shop.point.id}`)
    await json(shop, `topic restore orders --as copy --point ${shop.point.id}`)
    expect(await shop.read('copy')).toEqual(await shop.read('orders'))
  })

  it('keeps the intact extents of a deleted topic when it is repaired', async () => {
    // Without an erasure deadline, the groups' offsets share a pack with other topics.
    using shop = await startShop({
      settings: { ...VERIFYING, 'log.cleaner.max.compaction.lag.ms': '9223372036854775807' },
    })
    await shop.run(shop.admin.alterGroupOffsets('audit', [{ topic: 'orders', partition: 0, offset: 1 }]))
    const { key } = await lastPackOfOrders(shop)
    flipBit(shop, key, shop.store.objects.get(key).indexOf('audit'))
    await untilRewritten(shop, key)
    await json(shop, 'topic restore orders')
    expect(valuesOf(await shop.read('orders'))).toEqual([['first', 'second', 'third', 'latest'], ['other']])
  })

  it('whose records are gone fails the status, through a restart, until the loss is accepted', async () => {
    using shop = await startShop({ settings: VERIFYING })
    const { key, point } = await lastPackOfOrders(shop)
    flipBit(shop, key, shop.store.objects.get(key).indexOf('latest'))
    const altered = shop.store.objects.get(key)
    await untilStatus(shop, 1)
    await shop.simulation.pass(5_000)
    expect((await json(shop, 'backup list')).at(-1).isDamaged).toBe(false)
    await json(shop, 'backup verify')

    shop.simulation.node(1).ownSettings = { 'object.store.verify.interval.ms': '-1' }
    await restart(shop)
    await shop.simulation.pass(SWEPT_MS)
    expect((await shop.sluice('backup status')).output).toContain(
      `do not restore completely: 1. The object ${key} is corrupt`,
    )
    expect(await warningsOf(shop)).toEqual([expect.stringContaining(key)])
    expect((await shop.sluice('bucket accept-loss')).output).toContain(`completely: ${point.id}`)
    expect((await shop.sluice('backup status')).exitCode).toBe(1)

    await json(shop, 'bucket accept-loss --execute')
    await json(shop, 'backup status')
    expect(await damagedIds(shop)).toEqual([point.id])
    expect(shop.store.objects.get(key)).toBe(altered)
  })

  it('is not rebuilt from a log that compaction has changed', async () => {
    using shop = await startShop({ settings: { ...VERIFYING, 'log.cleaner.backoff.ms': '200' } })
    const configs = { 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0' }
    await shop.run(shop.admin.createTopics([{ name: 'table', partitions: 1, configs }]))
    await send(shop, 'table', ['old', 'kept'])
    const point = await json(shop, 'backup create')
    for (const value of ['old', 'last']) {
      await shop.simulation.pass(500)
      await send(shop, 'table', [value])
    }
    await shop.until(async () => valuesOf(await shop.read('table'))[0].length === 3)

    shop.store.objects.delete(
      keysIn(shop, '/packs/').find((key) => shop.store.objects.get(key).includes('kept')),
    )
    await shop.simulation.pass(SWEPT_MS)
    expect(await damagedIds(shop)).toEqual([point.id])
    await json(shop, 'topic restore table --as copy')
    expect(await shop.read('copy')).toEqual(await shop.read('table'))
  })

  it('that `backup verify` finds corrupt fails the status at once', async () => {
    using shop = await startShop({ nodes: 3 })
    await shop.simulation.pass(2_000)
    shop.store.faults = { refuses: ['put'] }
    flipBit(shop, largestPack(shop))
    expect((await shop.sluice('backup verify --bootstrap node-3:9092')).exitCode).toBe(1)
    await shop.simulation.pass(100)
    expect((await shop.sluice('backup status')).exitCode).toBe(1)
  })

  it('that the store keeps refusing is reported, and not overwritten', async () => {
    let refused = null
    const wrapStore = (store) => ({
      ...store,
      get: (key, ...rest) =>
        key === refused ? Promise.reject(new Error('AccessDenied')) : store.get(key, ...rest),
    })
    using archive = await startEmpty({ settings: { ...VERIFYING, ...BACKED_UP }, wrapStore })
    await archive.write(0, 1)
    await archive.json('backup create')
    refused = largestPack(archive)
    await untilWarning(archive, 'is not served by the store')
    await archive.simulation.pass(5_000)
    refused = null
    await untilQuiet(archive)
    expect(logOf(archive)).not.toContain('written again')
  })
})

it('a lost catalog is written again, and a point without its manifest is followed by a new one', async () => {
  using shop = await startShop({ settings: { ...VERIFYING, 'backup.interval.ms': '3600000' } })
  for (const key of keysIn(shop, '/catalogs/')) shop.store.objects.delete(key)
  await shop.until(() => json(shop, `backup verify --point ${shop.point.id}`))

  for (const key of keysIn(shop, '/manifests/')) flipBit(shop, key)
  await shop.until(() => json(shop, 'backup verify'))
  expect(await damagedIds(shop)).toContain(shop.point.id)
})

it('a leader that finds only an older catalog leaves that backup alone', async () => {
  using shop = await startShop()
  shop.store.objects.delete(keysIn(shop, '/catalogs/').sort().at(-1))
  await restart(shop)
  expect((await json(shop, 'backup create')).backupId).not.toBe(shop.point.backupId)
})

describe('a tiered segment', () => {
  it.each(DAMAGES)('that was %s is written again with its aborted transactions', async (_, damage) => {
    using archive = await startEmpty({ nodes: 3, replicas: [[2]], settings: VERIFYING, configs: LOCAL })
    const transaction = await archive.run(
      archive.client.producer({ transactionalId: 'x' }).beginTransaction(),
    )
    await archive.write(0, 3, { via: transaction })
    await archive.run(transaction.abort())
    await archive.write(3, 25)
    await archive.until(() => archive.stateOf()?.endOffset === 21)

    const [key] = archive.keys('.0-11.segment')
    const body = archive.store.objects.get(key)
    damage(archive, key)
    await untilRewritten(archive, key)
    expect(archive.store.objects.get(key).equals(body)).toBe(true)
    await untilQuiet(archive)
  })

  it('without another copy damages every point, until it is put back or given up', async () => {
    using archive = await startArchive({ settings: { ...VERIFYING, ...BACKED_UP } })
    const [key] = archive.keys('.10-20.segment')
    flipBit(archive, key)
    await untilWarning(archive, 'Tiered partitions with unreadable records: 1')
    const created = await archive.sluice('backup create --json')
    expect([created.exitCode, JSON.parse(created.output).isDamaged]).toEqual([1, true])
    await untilStatus(archive, 1)
    flipBit(archive, key)
    await untilQuiet(archive)

    archive.store.archivedKeys.add(key)
    await untilWarning(archive, 'storage class')
    expect((await archive.json('bucket accept-loss --execute')).unreadable).toEqual([])
    archive.store.archivedKeys.clear()

    const body = archive.store.objects.get(key)
    archive.store.objects.delete(key)
    expect(await bucketStatus(archive)).toMatchObject({
      damagedObjects: [{ key, fault: 'missing' }],
      unreadable: [{ topic: 't', partition: 0, fromOffset: 10, toOffset: 20 }],
    })
    await archive.json('bucket accept-loss --execute')
    expect((await archive.json('backup create')).isDamaged).toBe(false)
    await archive.json('backup verify')
    await archive.simulation.pass(SWEPT_MS)
    expect(await archive.warnings()).toEqual([])
    expect(await archive.numbers()).toEqual([...range(0, 10), ...range(20, 55)])

    archive.store.objects.set(key, body)
    expect((await archive.json('bucket revoke-loss')).damagedCount).toBe(0)
    expect(await archive.numbers()).toEqual(range(0, 55))
  })

  it('that is lost keeps the last good point from expiring', async () => {
    using archive = await startEmpty({
      settings: { ...VERIFYING, ...BACKED_UP, 'backup.retention.ms': '10000' },
    })
    await archive.write(0, 5)
    const { id } = await archive.json('backup create')
    await archive.write(5, 35)
    await archive.untilLocalStart(20)
    archive.store.objects.delete(archive.keys('.0-10.segment')[0])
    await archive.simulation.pass(40_000)
    await archive.json(`topic restore t --as copy --point ${id}`)
    expect(await archive.numbers('copy')).toEqual(range(0, 5))
  })

  it('that only an old point needs damages that point alone', async () => {
    using archive = await startArchive({ settings: { ...VERIFYING, 'backup.enable': 'true' } })
    const point = await archive.json('backup create')
    await archive.deleteBefore(20)
    await archive.simulation.pass(1_000)
    await archive.json('backup create')
    archive.store.objects.delete(archive.keys('.10-20.segment')[0])
    await untilStatus(archive, 1)
    expect(await damagedIds(archive)).toEqual([point.id])
    expect((await bucketStatus(archive)).unreadable).toEqual([])
  })

  it('is read back soon after its upload, long before the next pass', async () => {
    using archive = await startEmpty({ configs: LOCAL })
    await archive.write(0, 15)
    await archive.simulation.pass(SWEPT_MS)
    await archive.write(15, 25)
    const key = await archive.until(() => archive.keys('.10-20.segment')[0] ?? false)
    flipBit(archive, key)
    await untilRewritten(archive, key)
  })
})

it.each(DAMAGES.slice(0, 2))('a manifest that was %s costs no record', async (_, damage) => {
  using archive = await startArchive({ settings: VERIFYING })
  await archive.simulation.pass(SWEPT_MS)
  const { manifestKey } = archive.stateOf()
  damage(archive, manifestKey)
  await restart(archive)
  expect(await archive.numbers()).toEqual(range(0, 55))
  await untilRewritten(archive, manifestKey)
  await archive.write(55, 75)
  await archive.untilLocalStart(60)
  expect(await archive.warnings()).toEqual([])
})

it.each([
  ['object.store.verify.bytes.per.second', '500000', 2_000],
  ['object.store.verify.requests.per.second', '1', 1_000],
])('a pass keeps to %s, and a restart does not repeat it', async (name, value, gapMs) => {
  const reads = []
  const get =
    (store) =>
    (key, ...rest) => {
      if (key.endsWith('.segment')) reads.push(archive.simulation.queue.nowMs)
      return store.get(key, ...rest)
    }
  using archive = await startArchive({
    settings: { [name]: value },
    wrapStore: (store) => ({ ...store, get: get(store) }),
  })
  await archive.simulation.pass(20_000)
  expect(Math.min(...reads.slice(1).map((ms, index) => ms - reads[index]))).toBeGreaterThanOrEqual(gapMs - 2)
  await restart(archive)
  await archive.simulation.pass(20_000)
  expect(reads).toHaveLength(5)
  expect((await bucketStatus(archive)).verifiedTime).not.toBe(null)
})
