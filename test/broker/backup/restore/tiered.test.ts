import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { alterShareGroupOffsets } from '../../../../src/client/admin/groups/share-groups.ts'
import { encodeToBuffer } from '../../../../src/protocol/codec/compile.ts'
import { tierIndex } from '../../../../src/protocol/stored/tier.ts'
import { DATA } from '../../../../src/simulation/simulated-node.ts'
import { sealBlock } from '../../../../src/storage/object-store/blocks.ts'
import { createArchive, range, startArchive, startEmpty } from '../../tiering/support/archive.ts'
import { beforeGets, failure, flip, report } from '../support/damage.ts'
import { RESTORE, send, valuesOf } from '../support/shop.ts'
import { URL } from '../support/stage.ts'

const settings = { 'backup.enable': 'true', 'log.retention.check.interval.ms': '1000' }
const ACCEPT = `${RESTORE} --accept-loss --execute`
const segmentAt = (archive, offset: number) =>
  archive.keys(`.${offset}-`).find((key) => key.endsWith('.segment'))

async function successorOf(archive, options = {}) {
  await archive.json('backup create')
  const next = createArchive({ seed: 2, objects: archive.store.objects, settings, ...options })
  await next.simulation.pass(archive.simulation.queue.nowMs + 1_000)
  return next
}

async function expectOnlySourceDamaged(restored) {
  const { lostRanges } = restored.stateOf()
  await restored.simulation.pass(12_000)
  const damaged = (await restored.json('backup list')).filter(({ isDamaged }) => isDamaged)
  expect(new Set(damaged.map(({ backupRole }) => backupRole))).toEqual(new Set(['earlier']))
  await restored.json('bucket accept-loss --execute')
  expect([await restored.warnings(), restored.stateOf().lostRanges]).toEqual([[], lostRanges])
}

describe('lost tiered segments', () => {
  it('are listed, passed by consumers and searches, and not counted again', async () => {
    using archive = await startEmpty({ settings })
    const startMs = Math.floor(archive.clock.wallMs())
    await archive.write(0, 65, { timestampOf: (number) => startMs + number })
    await archive.until(async () => (await archive.offsetAt(-6)) === 60)
    using next = await successorOf(archive)
    next.store.objects.delete(segmentAt(next, 10))
    flip(next, segmentAt(next, 20), 500)
    flip(next, segmentAt(next, 50), -8)

    const lost = ['t-0 10..20 missing', 't-0 20..30 corrupt', 't-0 50..60 corrupt']
    expect(await failure(next, RESTORE)).toMatch(/offsets 10 to 19 of t-0.*--accept-loss/)
    expect((await report(next, `${RESTORE} --exclude-topic t`)).lost).toEqual([])
    expect((await report(next, `${RESTORE} --accept-loss`)).lost).toEqual(lost.slice(0, 1))
    expect((await report(next, `backup verify --from ${URL}`, 1)).lost).toEqual(lost)
    expect((await report(next, ACCEPT)).lost).toEqual(lost)

    await next.simulation.start()
    const kept = [...range(0, 10), ...range(30, 50), ...range(60, 65)]
    expect(next.stateOf().lostRanges).toEqual([
      [10, 30],
      [50, 60],
    ])
    expect(await next.numbers()).toEqual(kept)
    for (const [number, offset] of [
      [9, 9],
      [10, 30],
      [29, 30],
      [49, 49],
      [55, 60],
    ])
      expect(await next.offsetAt(startMs + number)).toBe(offset)
    await expectOnlySourceDamaged(next)

    using third = await successorOf(next, { seed: 3 })
    expect((await next.json('backup verify')).losses).toEqual([])
    await next.json('topic restore t --as copy')
    expect(await next.numbers('copy')).toEqual(kept)
    expect((await report(third, RESTORE)).lost).toEqual([])
    third.store.objects.delete(segmentAt(third, 0))
    expect((await report(third, ACCEPT)).lost).toEqual(['t-0 0..10 missing'])
    await third.simulation.start()
    expect(await third.numbers()).toEqual(kept.slice(10))
  })

  it('cost only a corrupt block, and let a consumer reach the end if nothing follows', async () => {
    using archive = await startEmpty({
      settings,
      configs: { 'segment.bytes': '8000000', 'local.retention.bytes': '-2', 'local.retention.ms': '5000' },
    })
    const startMs = Math.floor(archive.clock.wallMs())
    await archive.write(0, 40, { timestampOf: (number) => startMs + number })
    await archive.untilLocalStart(40)
    using next = await successorOf(archive)
    for (const position of [1_500_000, 3_500_000]) flip(next, segmentAt(next, 0), position)
    expect((await report(next, ACCEPT)).lost).toEqual(['t-0 10..20 corrupt', 't-0 30..40 corrupt'])
    await next.simulation.start()
    expect(await next.numbers()).toEqual([...range(0, 10), ...range(20, 30)])
    expect(await next.offsetAt(startMs + 12)).toBe(20)
    await expectOnlySourceDamaged(next)
    await next.json('backup create')
    expect((await next.json('backup verify')).losses).toEqual([])

    flip(next, segmentAt(next, 0), 500)
    expect((await report(next, 'backup verify', 1)).lost).toEqual(['t-0 0..10 corrupt'])
    expect(String(await next.warnings())).toContain('Tiered partitions with unreadable records: 1')
  })

  it('are passed by a share group', async () => {
    using archive = await startArchive({ settings })
    await archive.run(alterShareGroupOffsets(archive.cluster, 'g', [{ topic: 't', partition: 0, offset: 5 }]))
    using next = await successorOf(archive)
    for (const offset of [10, 40]) next.store.objects.delete(segmentAt(next, offset))
    await report(next, ACCEPT)
    await next.simulation.start()

    const consumer = next.client.shareConsumer({ groupId: 'g', topics: ['t'] })
    const seen = []
    await next.until(async () => {
      const records = await next.run(consumer.poll({ timeoutMs: 500 }))
      seen.push(...records.map(({ offset }) => offset))
      await next.run(Promise.all(records.map((record) => record.accept())))
      expect(seen).toEqual([...range(5, 10), ...range(20, 40), ...range(50, 55)])
    })
  })

  it('are all given up if their manifest cannot be rebuilt, and the partition continues', async () => {
    using archive = await startArchive({ settings })
    using next = await successorOf(archive)
    for (const key of next.keys('.manifest')) next.store.objects.delete(key)
    const rival = segmentAt(next, 10).replace('.10-20.', '.10-25.')
    const index = { blocks: [{ position: 0, sizeBytes: 0, endOffset: 25, maxTimestampMs: 1 }], aborts: [] }
    next.store.objects.set(rival, sealBlock(null, rival, 0, [encodeToBuffer(tierIndex, 0, index)]))

    expect((await report(next, ACCEPT)).lost).toEqual(['t-0 0..50 missing'])
    await next.simulation.start()
    await next.write(55, 65)
    await next.until(async () => (await next.offsetAt(-6)) === 60)
    expect([await next.numbers(), await next.offsetAt(1)]).toEqual([range(50, 65), 50])
  })

  it.each(['abort', 'commit'])('keep the outcome of a transaction whose %s marker they had', async (end) => {
    using archive = await startEmpty({ settings })
    const producer = archive.client.producer({ transactionalId: 'pay' })
    for (const [from, to, outcome] of [
      [0, 15, end],
      [15, 35, 'commit'],
    ]) {
      const transaction = await archive.run(producer.beginTransaction())
      await archive.write(from, to, { via: transaction })
      await archive.run(transaction[outcome]())
    }
    await archive.until(async () => (await archive.offsetAt(-6)) === 31)
    using next = await successorOf(archive)
    next.store.objects.delete(segmentAt(next, 10))

    const { lost, point } = await report(next, ACCEPT)
    expect(lost).toEqual(['t-0 10..21 missing'])
    await next.simulation.start()
    expect((await report(next, `topic restore t --as copy --point ${point.id} --accept-loss`)).lost).toEqual(
      lost,
    )
    for (const topic of ['t', 'copy'])
      expect(await next.numbers(topic)).toEqual([...range(0, end === 'commit' ? 10 : 0), ...range(20, 35)])
  })

  it('are not read again by a resumed restore, which still notices one that has gone since', async () => {
    using archive = await startArchive({ settings })
    await archive.deleteBefore(13)
    using next = await successorOf(archive)
    flip(next, segmentAt(next, 10), 500)
    const deny = (part: string) =>
      beforeGets(next, (key) => {
        if (key.includes(part)) throw new Error('Access denied')
      })
    deny('/packs/')
    await failure(next, ACCEPT)
    expect(await failure(next, RESTORE)).toContain('--node-id 1 --accept-loss')
    deny('.segment')
    for (const offset of [10, 30]) next.store.objects.delete(segmentAt(next, offset))
    expect((await report(next, ACCEPT)).lost).toEqual(['t-0 13..20 corrupt', 't-0 30..40 missing'])
  })

  it('are found without their manifest, and the partition continues', async () => {
    using archive = await startArchive({ settings })
    using next = await successorOf(archive)
    for (const key of next.keys('.manifest')) next.store.objects.delete(key)
    expect((await report(next, RESTORE)).lost).toEqual([])
    next.store.objects.delete(segmentAt(next, 20))
    expect((await report(next, ACCEPT)).lost).toEqual(['t-0 20..30 missing'])
    await next.simulation.start()
    await next.write(55, 65)
    await next.until(async () => (await next.offsetAt(-6)) === 60)
    expect(await next.numbers()).toEqual([...range(0, 20), ...range(30, 65)])
  })
})

it('keeps the expired records of tiered and plain topics with the documented commands', async () => {
  const page = readFileSync(`${import.meta.dirname}/../../../../docs/operate/restore.md`, 'utf8')
  const section = page.split('\n## ').find((text) => text.startsWith('Keep records that have expired'))
  const [restore, alter] = Array.from(section.matchAll(/^sluice (.*)$/gm), ([, words]) =>
    words
      .replace('s3://acme-backups/prod', URL)
      .replace('backup.key', '/key')
      .replace('/var/lib/sluice', DATA),
  )
  const keyed = { ...settings, 'backup.key.file': '/key' }
  using archive = await startArchive({ settings: keyed })
  await archive.run(archive.admin.createTopics([{ name: 'orders', partitions: 1 }]))
  await send(archive, 'orders', ['old'])
  using next = await successorOf(archive, { settings: keyed })
  await next.simulation.pass(8 * 86_400_000)

  expect(await failure(next, `${restore} -c cleanup.policy=compact`)).toContain('not supported for compacted')
  await report(next, restore)
  await next.simulation.start()
  await next.simulation.pass(60_000)
  expect(await next.numbers()).toEqual(range(0, 55))
  expect(valuesOf(await next.read('orders'))).toEqual([['old']])

  for (const topic of ['orders', 't']) {
    const { exitCode, errors } = await next.sluice(`${alter.replace('orders', topic)} --execute`)
    expect([exitCode, errors]).toEqual([0, expect.stringMatching(/this deletes up to \d+ record/)])
    await next.until(async () => expect(valuesOf(await next.read(topic))).toEqual([[]]))
  }
})
