/** The schedule of the background verification. A round lasts 10 s here, and a pass is due every 30 s. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { Verifier } from '../../../../src/broker/bucket/verifier.ts'
import { RetryableBackupError } from '../../../../src/broker/object-store/errors.ts'
import { Bucket } from './support.ts'

let bucket: Bucket
let verifier: Verifier
let keys: string[]
let startedMs: number
beforeEach(() => {
  bucket = new Bucket()
  verifier = new Verifier(bucket.env)
  keys = ['c', 'a', 'b'].map((id) => bucket.addPack(id)).sort()
  startedMs = bucket.clock.wallMs()
})
afterEach(() => verifier.close())

/** Returns the ids of the packs that are read in that time. */
async function readsIn(ms) {
  await bucket.clock.advance(ms)
  return bucket.objects.get.mock.calls
    .splice(0)
    .map(([key]) => key.at(-1))
    .join('')
}
function start(ms = 0) {
  void verifier.run()
  return readsIn(ms)
}
const roundCount = () => bucket.objects.list.mock.calls.length
function slowReadsTo(seconds) {
  bucket.configs['object.store.verify.bytes.per.second'] = bucket.backup.packs[0].sizeBytes / seconds
}

it('reads every object once in each pass, and records when the pass began', async () => {
  expect(await start(29_999)).toBe('abc')
  expect(bucket.entry('verification')).toEqual({ cursor: null, startedMs, verifiedMs: startedMs })
  expect(await readsIn(1)).toBe('abc')
  expect([roundCount(), bucket.entry('verification').verifiedMs]).toEqual([4, startedMs + 30_000])
})

it("continues the previous leader's pass, however old it is", async () => {
  bucket.setEntry('verification', { cursor: keys[0], startedMs: 5, verifiedMs: 1 })
  expect(await start()).toBe('bc')
  expect(bucket.entry('verification').verifiedMs).toBe(5)
})

it.each([
  [-1_000, ''],
  [1_000, ''],
  [60_000, 'abc'],
])('after a pass that is dated %i ms from now, reads "%s"', async (ms, reads) => {
  bucket.setEntry('verification', { cursor: null, startedMs: startedMs + ms, verifiedMs: 1 })
  expect(await start()).toBe(reads)
  expect(bucket.entry('verification').verifiedMs).toBe(reads === '' ? 1 : startedMs)
})

it('reads new objects once in the next round, newest first, and in turn with a pass', async () => {
  await start()
  for (const id of 'de') bucket.addPack(id)
  expect(await readsIn(20_000)).toBe('ed')
  bucket.addPack('f')
  expect(await readsIn(10_000)).toBe('afbcde')
})

it('skips a new object that expires before its turn', async () => {
  await start()
  for (const id of 'de') bucket.addPack(id)
  bucket.objects.get.mockRejectedValueOnce(new Error('down'))
  expect(await readsIn(10_000)).toBe('e')
  bucket.backup.packs.pop()
  expect(await readsIn(1_000)).toBe('d')
})

it('keeps to its budget of bytes, and saves its position when the round ends', async () => {
  bucket.setEntry('verification', { cursor: null, startedMs: 1, verifiedMs: 1 })
  slowReadsTo(10)
  expect(await start(9_000)).toBe('a')
  expect(await readsIn(2_000)).toBe('b')
  expect(bucket.entry('verification')).toEqual({ cursor: keys[1], startedMs, verifiedMs: 1 })
  expect(await readsIn(10_000)).toBe('c')
})

it('counts listings and reads against its budget of requests', async () => {
  bucket.configs['object.store.verify.requests.per.second'] = 1
  expect([await start(999), await readsIn(1), await readsIn(1_000)]).toEqual(['', 'a', 'b'])
})

it('only looks for missing objects with an interval of -1', async () => {
  bucket.configs['object.store.verify.interval.ms'] = -1
  expect([await start(9_999), roundCount()]).toEqual(['', 1])
  bucket.stored.delete(keys[1])
  await readsIn(1)
  expect(bucket.entry('damage').summary).toBe(`The object ${keys[1]} is missing`)
})

it.each([
  [0, 5],
  [500, 3],
])('with an interval of %i ms, makes %i passes in a second', async (ms, count) => {
  bucket.configs['object.store.verify.interval.ms'] = ms
  expect(await start(1_000)).toBe('abc'.repeat(count))
})

it('commits nothing while no object is needed', async () => {
  bucket.backup.packs.length = 0
  await start()
  expect(bucket.requests).toEqual([])
})

it('commits damage before its position, and begins one round early', async () => {
  bucket.corrupt(keys[1])
  await start()
  expect(bucket.requests.map(({ entries }) => entries[0].name)).toEqual(['damage', 'verification'])
  expect([await readsIn(1_000), await readsIn(9_000)]).toEqual(['b', ''])
})

it('reports a missing object before it tries a repair, and leaves it out of the pass', async () => {
  bucket.configs['object.store.verify.requests.per.second'] = 1
  bucket.stored.delete(keys[1])
  await start()
  expect(bucket.entry('damage')).not.toBe(null)
  expect(await readsIn(5_000)).toBe('bac')
})

it("publishes another reader's finding at once, and checks it early", async () => {
  await start()
  await verifier.onDamageFound(new Map())
  await readsIn(2_000)
  expect(roundCount()).toBe(1)
  await verifier.onDamageFound(new Map([[keys[0], 'corrupt']]))
  expect(bucket.entry('damage').corruptKeys).toEqual([keys[0]])
  expect([await readsIn(250), bucket.entry('damage')]).toEqual(['a', null])
})

it('stops reading, silently, and forgets its findings when it no longer leads', async () => {
  slowReadsTo(1)
  bucket.corrupt(keys[0])
  await start()
  bucket.broker.fenced = true
  expect([await readsIn(11_000), roundCount()]).toEqual(['', 1])
  await verifier.onDamageFound(new Map([[keys[0], 'corrupt']]))
  expect(verifier.tracker.has(keys[0])).toBe(false)
  expect(bucket.log.warn).not.toHaveBeenCalled()
})

it('leaves no timer and reads nothing more when it is closed', async () => {
  slowReadsTo(1)
  await start()
  verifier.close()
  expect([await readsIn(0), bucket.clock.timerCount]).toEqual(['', 0])
})

it('retries a failed round early, and logs each outage once', async () => {
  for (const error of [new RetryableBackupError('busy'), new Error('down: a/1'), new Error('down: a/2')])
    bucket.objects.list.mockRejectedValueOnce(error)
  expect(await start(3_000)).toBe('abc')
  bucket.objects.list.mockRejectedValueOnce(new Error('down: a/3'))
  await readsIn(10_000)
  expect(bucket.log.warn.mock.calls.map(([text]) => text.slice(-3))).toEqual(['a/1', 'a/3'])
})

it('reads the rest of a pass that another leader began after its own', async () => {
  await start()
  bucket.broker.fenced = true
  await readsIn(30_000)
  bucket.setEntry('verification', {
    cursor: keys[0],
    startedMs: bucket.clock.wallMs(),
    verifiedMs: startedMs,
  })
  bucket.broker.fenced = false
  expect(await readsIn(250)).toBe('bc')
})

it('lets other work run while it goes through the objects', async () => {
  for (let index = 0; index < 50; index++) bucket.addPack(`p${index}`)
  // Each look at the clock takes a millisecond, so a slice ends after five objects.
  let spentMs = 0
  const { monotonicMs, schedule } = bucket.clock
  bucket.clock.monotonicMs = () => monotonicMs() + spentMs++
  let yieldCount = 0
  bucket.clock.schedule = (delayMs, callback) => {
    if (delayMs === 0) yieldCount++
    return schedule(delayMs, callback)
  }
  expect(await start()).toHaveLength(53)
  expect(yieldCount).toBeGreaterThanOrEqual(4 * 10)
})
