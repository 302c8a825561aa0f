import { describe, expect, it } from 'vitest'
import { openBucket } from '../../../../src/broker/node/offline/bucket.ts'
import { withBlame } from '../../../../src/common/failures.ts'
import { silentLog } from '../../../../src/runtime/log.ts'
import { pause } from '../../../../src/runtime/scheduling/waiting.ts'
import { DATA } from '../../../../src/simulation/simulated-node.ts'
import { readSmallFile, replaceFileSync } from '../../../../src/storage/atomic-file.ts'
import { beforeGets, corrupt, failure, report } from '../support/damage.ts'
import { json, keysIn, RESTORE, send, startShop, successorOf, valuesOf } from '../support/shop.ts'

const EXECUTE = `${RESTORE} --execute`

/** `orders-0` has four extents, with the values `round-N` in the last three. */
async function startWithRounds() {
  const shop = await startShop()
  for (const round of [0, 1, 2]) {
    await send(shop, 'orders', [`round-${round}`])
    shop.point = await json(shop, 'backup create')
  }
  return shop
}

const reads = ({ store }, key: string, range, text: string) =>
  key.includes('/packs/') &&
  store.objects
    .get(key)
    .subarray(range.position, range.position + range.sizeBytes)
    .includes(text)

/** Leaves a restore that has written everything before the last round. */
async function interrupt(next, flags = '') {
  beforeGets(next, (key, range) => {
    if (reads(next, key, range, 'round-2')) throw new Error('Access denied')
  })
  expect(await failure(next, `${EXECUTE}${flags}`)).toContain('Access denied')
  beforeGets(next, () => {})
}

/** The restore's timers end with the power, as those of a process would. */
async function restoreUntilPowerLoss({ simulation, store, run }, afterMs: number) {
  const world = await simulation.node(1).offline(async (found) => found)
  let hasPower = true
  const clock = {
    wallMs: () => world.clock.wallMs(),
    monotonicMs: () => world.clock.monotonicMs(),
    schedule: (delayMs, callback) => world.clock.schedule(delayMs, () => hasPower && callback()),
    endOfTurn: (callback) => world.clock.endOfTurn(() => hasPower && callback()),
  }
  const objects = { open: () => store.connect(clock) }
  const bucket = openBucket({ ...world, clock, objects, log: silentLog }, { url: '' }, null)
  const plan = await run(bucket.plan({}, { directory: DATA, nodeId: 1 }))

  void plan.execute(() => {})
  await simulation.pass(afterMs)
  hasPower = false
  simulation.node(1).losePower()
}

describe('a restore', () => {
  it.each(['/catalogs/', '/packs/'])('waits out minutes of throttling on %s, and says so', async (part) => {
    using shop = await startShop()
    using next = successorOf(shop)
    const untilMs = next.clock.monotonicMs() + 290_000
    beforeGets(next, (key) => {
      if (key.includes(part) && next.clock.monotonicMs() < untilMs)
        throw withBlame(new Error('SlowDown'), 'transient')
    })
    const { errors, lost } = await report(next, `${EXECUTE} --accept-loss`)
    expect(lost).toEqual([])
    expect(errors).toMatch(/^Warning: SlowDown. Retrying for up to 600 s.\n(.*\n){14,20}$/)
  })

  it('reports a slow store, and gives up on an absent one after --store-timeout', async () => {
    using shop = await startShop()
    using next = successorOf(shop)
    next.store.faults = { isDown: true }
    const startMs = next.clock.monotonicMs()
    expect(await failure(next, `${EXECUTE} --accept-loss --store-timeout 40s`)).toContain(
      'Gave up after 40 s',
    )
    expect(next.clock.monotonicMs() - startMs).toSatisfy((ms) => ms >= 40_000 && ms < 45_000)

    next.store.faults = {}
    beforeGets(next, (key) => (key.includes('/packs/') ? pause(next.clock, 20_000) : undefined))
    expect((await report(next, EXECUTE)).errors).toMatch(
      /^Warning: .* no request for 15 s. Still waiting.\n$/,
    )
  })

  it('stops retrying its read-ahead when it has failed', async () => {
    using shop = await startWithRounds()
    using next = successorOf(shop)
    corrupt(next, 'round-0')
    let attempts = 0
    beforeGets(next, (key, range) => {
      if (reads(next, key, range, 'round-2')) throw withBlame(new Error(`Attempt ${++attempts}`), 'transient')
    })
    await failure(next, EXECUTE)
    const before = attempts
    await next.simulation.pass(60_000)
    expect(attempts).toBe(before)
  })
})

describe('an interrupted restore', () => {
  it('continues after a power loss at any time, and downloads only what was not durable', async () => {
    // An erasure deadline would replace the first packs, and the restore would end before the last power loss.
    const settings = {
      'log.cleaner.backoff.ms': '200',
      'log.cleaner.max.compaction.lag.ms': '9223372036854775807',
    }
    using shop = await startShop({ settings })
    const configs = { 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0.01' }
    await shop.run(shop.admin.alterConfigs([{ type: 'topic', name: 'orders', set: configs }]))
    await shop.run(shop.admin.createTopics([{ name: 'trimmed', partitions: 1 }]))
    await send(shop, 'trimmed', ['a', 'b'])
    await shop.run(shop.admin.deleteRecords([{ topic: 'trimmed', partition: 0, offset: 1 }]))
    for (const round of [0, 1, 2]) {
      await send(shop, 'orders', ['same', `round-${round}`, 'same', 'same'])
      await shop.simulation.pass(1_000)
      await send(shop, 'orders', [`roll-${round}`])
      await shop.simulation.pass(3_000)
      // The upload would otherwise read the recent appends from memory, without the gaps of compaction.
      await shop.run(shop.simulation.node(1).stop())
      await shop.simulation.start()
      await json(shop, 'backup create')
    }

    let expected = null
    let totalCount = 0
    for (const [seed, stopMs] of [20_000, 3, 1_020, 2_510, 3_900, 4_100, 4_900, 5_530, 6_900].entries()) {
      using next = successorOf(shop, { seed })
      let count = 0
      beforeGets(next, (key) => (key.includes('/packs/') ? pause(next.clock, 1_000 * ++count) : undefined))
      await restoreUntilPowerLoss(next, stopMs)

      totalCount ||= count
      count = 0
      if (expected !== null) await json(next, EXECUTE)
      expect(count, `at ${stopMs} ms`).toBeLessThanOrEqual(
        Math.max(0, totalCount - Math.floor((stopMs - 800) / 1_000)),
      )
      await next.simulation.start()
      const found = [
        await next.read('orders'),
        await next.read('trimmed'),
        await next.run(next.admin.listGroupOffsets('billing')),
      ]
      expected ??= found
      expect(found).toEqual(expected)
    }
    expect(expected[0][0].records.length).toBeLessThan(expected[0][0].endOffset)
  })

  it('keeps its point and options, unless it is restarted', async () => {
    using shop = await startWithRounds()
    using next = successorOf(shop)
    await interrupt(next)
    await send(shop, 'orders', ['newer'])
    const newer = await json(shop, 'backup create')
    for (const [key, body] of shop.store.objects) next.store.objects.set(key, body)

    const others = [
      `--point ${newer.id}`,
      '--at 1h',
      '--node-id 2',
      '--cluster-id x',
      '--topic orders',
      '--exclude-topic orders',
      '-c retention.ms=1',
    ]
    for (const flags of others)
      expect(await failure(next, `${EXECUTE} ${flags}`)).toContain(
        `pass --point ${shop.point.id} --node-id 1. To discard`,
      )
    for (const words of [RESTORE, `${RESTORE} --point ${shop.point.id}`])
      expect(await json(next, words)).toMatchObject({ point: shop.point, isResumed: true })
    expect((await next.sluice(RESTORE)).output).toContain('This resumes')

    expect(await json(next, `${EXECUTE} --restart --exclude-topic orders`)).toMatchObject({
      point: newer,
      isResumed: false,
    })
    expect(next.simulation.node(1).disk.status(`${DATA}/orders-0`)).toBeNull()
  })

  it('resumes with the same age in --at, and does not take an expired point for a loss', async () => {
    using shop = await startWithRounds()
    using next = successorOf(shop)
    await next.simulation.pass(60_000)
    await interrupt(next, ' --at 1s')
    expect((await json(next, `${RESTORE} --at 1s`)).isResumed).toBe(true)
    next.store.objects.delete(keysIn(next, '/manifests/').at(-1))
    expect(await failure(next, `${EXECUTE} --at 1s --accept-loss`)).toMatch(/has expired.*--restart/)
  })

  it('refuses a plan that another restore has overtaken', async () => {
    using shop = await startWithRounds()
    using next = successorOf(shop)
    await interrupt(next)
    const bucket = await next.run(next.bucketOn(1))
    const plan = await next.run(bucket.plan({}, { directory: DATA, nodeId: 1 }))
    await interrupt(next, ' --restart --node-id 2')
    await expect(next.run(plan.execute(() => {}))).rejects.toThrow('Another restore has written')
  })

  const MARKER = `${DATA}/restore-in-progress`
  it.each([
    ['keeps its losses', () => {}, ['orders-0 3..4 corrupt']],
    ['writes a log again that has gone', (disk) => disk.removeDirectory(`${DATA}/orders-0`), []],
    [
      'writes a log again that is too short',
      (disk) => replaceFileSync(disk, `${DATA}/orders-0/${'0'.repeat(20)}.log`, Buffer.alloc(0)),
      [],
    ],
    [
      'begins again if its marker is corrupt',
      (disk) => replaceFileSync(disk, MARKER, readSmallFile(disk, MARKER).fill('x', 30, 31)),
      [],
    ],
  ])('%s', async (_, change, lost) => {
    using shop = await startWithRounds()
    using next = successorOf(shop)
    const repair = corrupt(next, 'round-0')
    await interrupt(next, ' --accept-loss')
    repair()
    expect(await failure(next, EXECUTE)).toContain('--node-id 1 --accept-loss')

    next.simulation.node(1).losePower()
    change(next.simulation.node(1).disk)
    expect((await report(next, `${EXECUTE} --accept-loss`)).lost).toEqual(lost)
    await next.simulation.start()
    expect(valuesOf(await next.read('orders'))[0].slice(3)).toEqual(
      ['round-0', 'round-1', 'round-2'].slice(lost.length),
    )
  })
})
