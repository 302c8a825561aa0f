/**
 * Every short history of a log around its recovery point, with a power cut at its end that loses all that it may: what was
 * acknowledged is there, and what surrounds the batches tells the truth.
 *
 * Calls of the disk come back when the history says so. Raise `STEPS` to look further.
 */
import { expect, it } from 'vitest'
import { markerBatch, testBatch } from './support/batches.ts'
import { ManagedWorld } from './support/managed-world.ts'

const STEPS = 3
const OPTIONS = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
const PRODUCER = { producerId: 7n, producerEpoch: 0 }

/** A log of which all is done by hand. */
class History {
  readonly #world = new ManagedWorld({ verifiesTransactions: false, indexIntervalBytes: 1 })
  #pending: Array<() => void> = []
  /** Everything below was acknowledged, and is not being cut. */
  #durableOffset = 0
  #appended = 0
  #refusesOpen = false

  /** Of four transactions two are proven, the others only durable. */
  async begin(): Promise<void> {
    const world = this.#world
    await world.start()
    world.create()
    for (const passesMs of [120, 20]) {
      this.append()
      this.append()
      world.clock.advance(passesMs)
      // No checkpoint but those of the history.
      world.clock.forget()
    }
    this.#durableOffset = 8
    const log = world.log()
    log.setListener({
      written() {},
      durable: (offset) => {
        this.#durableOffset = log.isTruncating ? this.#durableOffset : offset
      },
      failed() {},
      logStartOffsetMoved() {},
      offline() {},
    })
    world.later = (callback) => this.#pending.push(callback)
    world.disk.fault = (operation, path) =>
      operation === 'open' && path.endsWith('index') && this.#refusesOpen ? 'EMFILE' : null
  }

  /** A transaction that was aborted; each has a segment. */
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

  /** What the point depends on is on its way to the disk. */
  prove(): void {
    this.#world.log().checkpointing.advance(() => {})
  }

  /** The checkpoint file is written, while all else waits. */
  save(): void {
    const { later } = this.#world
    this.#world.later = (callback) => callback()
    this.#world.log().state.environment.lowerRecoveryPoint('t', 0, 1_000, () => {})
    this.#world.later = later
  }

  cut(): void {
    const log = this.#world.log()
    if (log.isTruncating) return
    this.#durableOffset = Math.min(this.#durableOffset, 2)
    log.truncateTo(2, () => {})
  }

  /** Every call that is under way comes back. */
  answer(): void {
    for (const callback of this.#pending.splice(0)) callback()
  }

  /** All comes to its end, but for the call that waits the longest. */
  delay(): void {
    const slow = this.#pending.shift()
    this.end()
    if (slow !== undefined) this.#pending.push(slow)
  }

  end(): void {
    while (this.#pending.length > 0) {
      this.answer()
      this.endTurn()
    }
  }

  /** No index can be opened from now on, or all again. */
  descriptors(): void {
    this.#refusesOpen = !this.#refusesOpen
  }

  endTurn(): void {
    this.#world.clock.turn()
  }

  /** Answers what is wrong after a power cut. */
  async judge(): Promise<string | null> {
    const world = this.#world
    world.disk.fault = () => null
    world.later = (callback) => world.clock.schedule(1, callback)
    world.kill(() => 0)
    await world.start()
    const log = world.log()
    const { logEndOffset, damage } = log
    if (damage !== null) return damage.reason
    if (logEndOffset < this.#durableOffset) return `ends at ${logEndOffset}, not ${this.#durableOffset}`
    const aborted = log.abortedTransactions(0, logEndOffset).map(({ firstOffset }) => firstOffset)
    const expected = Array.from({ length: logEndOffset >> 1 }, (_, index) => index * 2)
    return `${aborted}` === `${expected}` ? null : `aborted: ${aborted}, not ${expected}`
  }
}

const STEP_NAMES = ['append', 'prove', 'save', 'cut', 'answer', 'delay', 'end', 'descriptors'] as const

type Step = (typeof STEP_NAMES)[number]

/** All that a log can live through in so many steps. */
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
  return await history.judge()
}

it('no checkpoint claims what a power cut takes, whatever happened to the log', async () => {
  const wrong: string[] = []
  for (const steps of histories(STEPS))
    for (const told of [steps, [...steps, 'save'] as const]) {
      const fault = await faultOf(told)
      if (fault !== null) wrong.push(`${told.join(', ')}: ${fault}`)
    }
  expect(wrong).toEqual([])
})

it('the recovery point waits for epochs that another call is saving, which may find no room', async () => {
  const world = new ManagedWorld()
  await world.start()
  const log = world.create()
  log.append(testBatch(), { ...OPTIONS, leaderEpoch: 1 })
  log.whenDurable(() => {})
  world.clock.advance(10)
  world.disk.fault = (operation, path) =>
    operation === 'write' && path.includes('leader-epoch') ? 'ENOSPC' : null
  for (const _ of [1, 2]) log.checkpointing.advance(() => {})
  world.clock.advance(20)
  expect([log.durableOffset, log.checkpointing.recoveryPoint]).toEqual([1, 0])
})

it('a cut into a batch leaves no damage though no descriptor was there at first to look where it ends', async () => {
  const world = new ManagedWorld()
  await world.start()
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
  expect([world.log().damage, world.log().logEndOffset]).toEqual([null, 2])
})
