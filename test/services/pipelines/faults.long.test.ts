/**
 * Runs each kind of pipeline against each fault of what it depends on.
 *
 * The invariant: each input is delivered, or reported under the user's policy, or its pipeline is visibly stopped before it. Errors
 * are tolerated in every case, because that is when a wrong verdict loses records. The seed decides the rest.
 */
import { createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { derivedSeed } from '../../support/counts.ts'
import { FAULTS, MALFORMED } from './faults.ts'
import { startStage, TOO_LARGE } from './stage.ts'
import { SUBJECTS } from './subjects.ts'

const NOTICE_MS = 30_000
/** Longer than the longest back-off. */
const RECOVERY_MS = 150_000

const idsOf = (inputs) => inputs.map(({ id }) => id)
const noise = (length) =>
  createHash('shake256', { outputLength: length / 2 })
    .update('pad')
    .digest('hex')

class Run {
  inputs = []
  /** What was seen last, while the test cannot read the cluster either. */
  #lastSeen = null

  constructor(stage, random, isTolerant) {
    Object.assign(this, { stage, random, isTolerant })
  }

  write = async ({ bad = null, isDeleted = false, partition = 0 } = {}) => {
    const count = 3 + this.random.below(4)
    const badIndex = bad === null ? -1 : this.random.below(count)
    const inputs = Array.from({ length: count }, (_, index) => {
      const kind = index === badIndex ? bad : 'good'
      return {
        id: this.inputs.length + index,
        kind,
        pad: noise(kind === 'large' ? TOO_LARGE : 10),
        partition,
        isDeleted,
      }
    })
    this.inputs.push(...inputs)
    await this.subject.write(inputs)
  }

  observe = async () =>
    this.#lastSeen ?? { delivered: await this.subject.delivered(), reported: await this.subject.reported() }

  blind = (seen) => {
    this.#lastSeen = seen
  }

  /** Asserts the invariant, and returns the inputs that the pipeline is stopped before. */
  async check() {
    const { inputs, subject, isTolerant } = this
    const { delivered, reported } = await this.observe()
    const mayBeSkipped = idsOf(inputs.filter(({ kind }) => isTolerant && kind !== 'good'))
    expect(
      reported.filter((id) => !mayBeSkipped.includes(id)),
      'reported, although they are good or not tolerated',
    ).toEqual([])
    if (subject.isExactlyOnce) expect(delivered, 'each is delivered once').toEqual([...new Set(delivered)])

    const missing = inputs.filter(({ id }) => !delivered.includes(id) && !reported.includes(id))
    const trouble = await subject.trouble()
    const hasWarned = missing.some(({ isDeleted }) => isDeleted) && (await subject.hasWarned())
    const waiting = missing.filter(({ isDeleted }) => !(isDeleted && hasWarned))
    if (trouble === null)
      expect(idsOf(waiting), 'missing, while the status says that all is well').toEqual([])
    return { waiting, trouble }
  }

  /** The first input that the docs allow the pipeline to stay stopped at. */
  get obstacle() {
    const { inputs, subject, isTolerant } = this
    const isRecreated = inputs.some(({ offset }) => offset === -1)
    return inputs.find(({ kind, isDeleted, partition }) => {
      if (subject.hasState && partition > 0) return true
      if (!subject.skipsNoRecord) return kind !== 'good' && !isTolerant
      return kind !== 'good' || (isDeleted && (isRecreated || !isTolerant))
    })
  }
}

async function runCase(kind, fault, isTolerant, seed) {
  const random = new SeededRandom(seed).stream(fault.name)
  const stage = await startStage(seed, kind.dependencies)
  await using virtual = stage.virtual
  const run = new Run(stage, random, isTolerant)
  run.subject = await kind.start(stage, { seed, isTolerant, isExactlyOnce: random.chance(0.5) }, run.inputs)
  await run.write()
  await virtual.until(async () => expect(await run.check()).toEqual({ waiting: [], trouble: null }))
  await virtual.pass(random.below(6_000))

  const end = await fault.inject(run)
  await virtual.pass(fault.noticeMs ?? NOTICE_MS)
  await run.check()

  await end?.()
  run.blind(null)
  await virtual.pass(2_000)
  await run.subject.restart()
  await run.write()
  // A pipeline that has stopped in time delivers everything now. An offset that passed an input leaves that one missing.
  await virtual.until(async () => {
    await virtual.pass(2_000)
    const { waiting, trouble } = await run.check()
    const { obstacle } = run
    if (obstacle === undefined) expect({ waiting, trouble }).toEqual({ waiting: [], trouble: null })
    // At least once, a source has sent later records by the time that the broker refuses one.
    else if (run.subject.sendsAhead) expect(waiting, 'it stays stopped').toContain(obstacle)
    else expect(waiting.at(-1), 'it stays stopped').toBe(run.inputs.at(-1))
  }, RECOVERY_MS)
}

const seed = Number(process.env.SEED ?? derivedSeed())

describe.each(Object.entries(SUBJECTS))(`with seed ${seed}, %s`, (_, kind) => {
  const { dependencies } = kind
  const decodes = dependencies.includes('input') && dependencies.includes('registry')
  const faults = [
    ...FAULTS.filter(({ dependency }) => !dependency || dependencies.includes(dependency)),
    ...(decodes ? [MALFORMED] : []),
  ]
  for (const fault of faults)
    for (const isTolerant of fault.hasBothPolicies ? [true, false] : [true])
      it(`loses nothing in silence if ${fault.name}${isTolerant ? '' : ', and errors are not tolerated'}`, () =>
        runCase(kind, fault, isTolerant, seed))
})
