/**
 * Enumerates every short history around the recovery point, each ending in a worst-case power loss.
 * Acknowledged records must survive, and derived data must match them. The history decides when disk calls
 * complete. Raise `STEPS` to search further.
 */
import { expect, it } from 'vitest'
import { markerBatch, testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { withoutTailMark } from '../support/world.ts'

const STEPS = 3
const OPTIONS = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
const PRODUCER = { producerId: 7n, producerEpoch: 0 }

/** A log that is driven step by step. */
class History {
  readonly #world = new ManagedWorld({ verifiesTransactions: false, indexIntervalBytes: 1 })
  #pending: Array<() => void> = []
  /** Everything below this offset is acknowledged and not being truncated. */
  #durableOffset = 0
  #appended = 0
  #refusesOpen = false

  /** Starts with four durable transactions, two of them below the recovery point. */
  async begin(): Promise<void> {
    const world = this.#world
    await world.start()
    world.create()
    for (const passesMs of [120, 20]) {
      this.append()
      this.append()
      world.clock.advance(passesMs)
      // Cancel the periodic checkpoints.
      world.clock.forget()
    }
    this.#durableOffset = 8
    const log = world.log()
    log.setListener({
      onWritten() {},
      onDurable: (offset) => {
        this.#durableOffset = log.isTruncating ? this.#durableOffset : offset
      },
      onFailed() {},
      onLogStartOffsetMoved() {},
      onOffline() {},
    })
    world.later = (callback) => this.#pending.push(callback)
    world.disk.fault = (operation, path) =>
      operation === 'open' && path.endsWith('index') && this.#refusesOpen ? 'EMFILE' : null
  }

  /** Appends an aborted transaction in its own segment. */
  append(): void {
    const log = this.#world.log()
    if (log.isTruncating) return
    const baseTimestamp = ++this.#appended * 1_000
    const baseSequence = this.#appended - 1
    log.roll(0)
    log.append(testBatch({ ...PRODUCER, baseSequence, baseTimestamp, attributes: 0x10 }), OPTIONS)
    log.append(markerBatch({ ...PRODUCER, commits: false }), OPTIONS)
    log.requestDurable()
  }

  /** Starts advancing the recovery point. */
  advance(): void {
    this.#world.log().recoveryTracker.advance(() => {})
  }

  /** Writes the checkpoint file while all other calls are held. */
  save(): void {
    const { later } = this.#world
    this.#world.later = (callback) => callback()
    this.#world.log().state.environment.lowerRecoveryPoint('t', 0, 1_000, () => {})
    this.#world.later = later
  }

  truncate(): void {
    const log = this.#world.log()
    if (log.isTruncating) return
    this.#durableOffset = Math.min(this.#durableOffset, 2)
    log.truncateTo(2, () => {})
  }

  /** Completes every call in flight. */
  complete(): void {
    for (const callback of this.#pending.splice(0)) callback()
  }

  /** Completes everything except the oldest call. */
  delay(): void {
    const slow = this.#pending.shift()
    this.end()
    if (slow !== undefined) this.#pending.push(slow)
  }

  end(): void {
    while (this.#pending.length > 0) {
      this.complete()
      this.endTurn()
    }
  }

  /** Toggles whether index files can be opened. */
  descriptors(): void {
    this.#refusesOpen = !this.#refusesOpen
  }

  endTurn(): void {
    this.#world.clock.turn()
  }

  /** Returns the violation found after a power loss, or null. */
  async findViolation(): Promise<string | null> {
    const world = this.#world
    world.disk.fault = () => null
    world.later = (callback) => world.clock.schedule(1, callback)
    world.kill(() => 0)
    await world.start()
    const log = world.log()
    const { logEndOffset, corruption } = log
    if (corruption !== null) return corruption.reason
    if (logEndOffset < this.#durableOffset) return `ends at ${logEndOffset}, not ${this.#durableOffset}`
    const aborted = log.abortedTransactions(0, logEndOffset).map(({ firstOffset }) => firstOffset)
    const expected = Array.from({ length: logEndOffset >> 1 }, (_, index) => index * 2)
    return `${aborted}` === `${expected}` ? null : `aborted: ${aborted}, not ${expected}`
  }
}

const STEP_NAMES = [
  'append',
  'advance',
  'save',
  'truncate',
  'complete',
  'delay',
  'end',
  'descriptors',
] as const

type Step = (typeof STEP_NAMES)[number]

/** All step sequences of the given length. */
function* histories(length: number): Iterable<readonly Step[]> {
  if (length === 0) yield []
  else for (const steps of histories(length - 1)) for (const step of STEP_NAMES) yield [...steps, step]
}

async function faultOf(steps: readonly Step[]): Promise<string | null> {
  const history = new History()
  await history.begin()
  for (const step of steps) {
    history[step]()
    history.endTurn()
  }
  return await history.findViolation()
}

it('no checkpoint covers data that a power loss can remove', async () => {
  const wrong: string[] = []
  for (const steps of histories(STEPS))
    for (const events of [steps, [...steps, 'save'] as const]) {
      const fault = await faultOf(events)
      if (fault !== null) wrong.push(`${events.join(', ')}: ${fault}`)
    }
  expect(wrong).toEqual([])
})

it('the recovery point waits for a concurrent epoch checkpoint, which may fail on a full disk', async () => {
  const world = await ManagedWorld.started()
  const log = withoutTailMark(world.create())
  log.append(testBatch(), { ...OPTIONS, leaderEpoch: 1 })
  log.whenDurable(() => {})
  world.clock.advance(10)
  world.disk.fault = (operation, path) =>
    operation === 'write' && path.includes('leader-epoch') ? 'ENOSPC' : null
  for (const _ of [1, 2]) log.recoveryTracker.advance(() => {})
  world.clock.advance(20)
  expect([log.durableOffset, log.recoveryTracker.recoveryPoint]).toEqual([1, 0])
})

it('a truncation inside a batch causes no corruption after running out of descriptors', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  for (const key of ['a', 'b']) log.append(testBatch({ records: [{ key }, { key }] }), OPTIONS)
  log.whenDurable(() => {})
  world.clock.advance(200)
  log.closeFiles()
  let refusals = 2
  world.disk.fault = (operation, path) =>
    operation === 'open' && path.endsWith('.log') && refusals-- > 0 ? 'EMFILE' : null
  log.truncateTo(3, () => {})
  while (log.logEndOffset > 2) world.clock.advance(1)
  world.kill()
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 2])
})
