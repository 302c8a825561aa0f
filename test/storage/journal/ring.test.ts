/** The journal's file, without the logs. */
import { expect, it } from 'vitest'
import { nothing } from '../../../src/runtime/memory/crash-survival.ts'
import { readSmallFile } from '../../../src/storage/atomic-file.ts'
import { BLOCK_BYTES, decodeJournal, RING_POSITION } from '../../../src/storage/journal/journal-format.ts'
import { JournalRing, removeJournal } from '../../../src/storage/journal/journal-ring.ts'
import { testBatch } from '../support/batches.ts'
import { TestWorld } from '../support/world.ts'
import { JOURNAL } from './support.ts'

const PATH = 't-0/00000000000000000000.log'
/** The largest frame has a quarter of them. */
const RING_BLOCKS = 8

function newRing() {
  const world = new TestWorld()
  const marks: boolean[] = []
  const environment = {
    ...world.environment,
    random: { bytes: (sizeBytes) => Buffer.alloc(sizeBytes, 7) },
    unmarkJournalSync: () => marks.push(false),
  }
  const ring = new JournalRing(environment, RING_POSITION + RING_BLOCKS * BLOCK_BYTES + 100)
  /** Returns the code of each error that `work` reports. */
  const run = (work) => {
    const codes = []
    work((error) => codes.push(error?.code ?? null))
    world.settle()
    return codes
  }
  const append = (position: number, valueBytes = 1) => {
    const buffers = [testBatch({ records: [{ value: 'x'.repeat(valueBytes) }] })]
    return run((done) => ring.append([{ path: PATH, position, buffers }], done))
  }
  const replayed = () =>
    decodeJournal(readSmallFile(world.disk, JOURNAL))
      .writes.get(PATH)
      ?.map(({ position }) => position)
  const create = (mayContinue = () => true) => run((done) => ring.create(mayContinue, done))
  return { world, environment, marks, ring, run, create, append, replayed }
}

it('is half full, and full, by the space that the largest frame needs', () => {
  const { ring, create, append } = newRing()
  expect([create(), ring.isIntact, ring.bodyBytesMax]).toEqual([[null], true, 2 * BLOCK_BYTES - 32])
  const states = []
  for (let position = 0; !ring.isFull; position++) {
    states.push(ring.isHalfFull)
    append(position)
  }
  expect(states).toEqual([false, false, false, false, true, true, true])
  expect(() => append(7)).toThrow('overwrites only what no replay needs')
})

it('skips the end of a lap only if the largest frame would not fit there', () => {
  const { ring, run, create, append, replayed } = newRing()
  create()
  const blocks = []
  for (const [position, valueBytes] of [1, 5_000, 5_000, 1, 1, 5_000].entries()) {
    run((done) => ring.advanceStart(ring.end, done))
    append(position, valueBytes)
    blocks.push(ring.end.distance / BLOCK_BYTES)
    expect(replayed()).toEqual([position])
  }
  expect(blocks).toEqual([1, 3, 5, 6, 8, 10])
})

it('gives the place of a frame that failed to the next one', () => {
  const { world, ring, create, append, replayed } = newRing()
  create()
  world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : null)
  expect([append(1), ring.end.sequence]).toEqual([['ENOSPC'], 0])
  world.disk.fault = () => null
  expect([append(2), replayed()]).toEqual([[null], [2]])
})

it.each([0, 1])('frees nothing if copy %i of its start cannot be written', (copy) => {
  const { world, ring, run, create, append } = newRing()
  create()
  for (let position = 0; position < 4; position++) append(position)
  let writes = 0
  world.disk.fault = (operation) => (operation === 'write' && writes++ === copy ? 'ENOSPC' : null)
  expect([run((done) => ring.advanceStart(ring.end, done)), ring.isHalfFull]).toEqual([['ENOSPC'], true])
  expect([run((done) => ring.advanceStart(ring.end, done)), ring.isHalfFull]).toEqual([[null], false])
  expect(() => ring.advanceStart({ sequence: 3, distance: 0 }, () => {})).toThrow('only advances')
})

it.each(['open', 'write', 'sync', 'rename'])(
  'gets no name if its %s fails, and reports that once',
  (failing) => {
    const { world, create } = newRing()
    world.disk.fault = (operation) => (operation === failing ? 'EIO' : null)
    expect(create()).toEqual(['EIO'])
    expect(world.disk.status(JOURNAL)).toBeNull()
  },
)

it('stays unfinished when told to stop, and is removed as such', () => {
  const { world, environment, create } = newRing()
  let steps = 0
  expect(create(() => steps++ < 2)).toEqual([null])
  expect(world.disk.list('/data').map(({ name }) => name)).toEqual(['sluice-journal.tmp'])
  removeJournal(environment)
  expect(world.disk.list('/data')).toEqual([])
})

it('replaces a longer unfinished file, and survives a power loss once it is created', () => {
  const { world, ring, create } = newRing()
  world.disk.open(`${JOURNAL}.tmp`, 'create').writeSync([Buffer.alloc(100_000)], 0)
  create()
  world.die(() => 0)
  expect(ring.isIntact).toBe(true)
})

it('leaves no file open', () => {
  const { environment, ring, create, append } = newRing()
  create()
  append(0)
  ring.close()
  removeJournal(environment)
  expect(environment.files.openCount).toBe(0)
})

it.each([
  ['ENOSPC', false],
  ['EIO', true],
])('is spent, durably, before a removal that fails with %s', (code, throws) => {
  const { world, environment, marks, create } = newRing()
  create()
  world.disk.fault = (operation) => (operation === 'remove' ? code : null)
  if (throws) expect(() => removeJournal(environment)).toThrow(code)
  else removeJournal(environment)
  world.disk.crashLeaving({ keepsNames: () => true, content: () => nothing })
  expect([world.disk.status(JOURNAL).sizeBytes, marks]).toEqual([1, [false]])
})
