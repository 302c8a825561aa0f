/**
 * Mutation testing for the simulator: plants each bug in a copy of the code and counts the seeds until it is
 * caught.
 *
 * A seed counts only if it passes without the bug.
 */

import { mkdtempSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { copyCheckout, plantBug } from '../planted/planting.ts'
import { executeSync } from '../support/processes.ts'
import { type Mutation, mutations } from './mutations.ts'
import { resultsOf } from './sweep.ts'

const MAIN = join(import.meta.dirname, 'main.ts')

interface Caught {
  readonly seeds: number
  readonly violation: string
}

/** Copies the code to `copy` and applies the mutation. */
function plant(mutation: Mutation, copy: string): void {
  copyCheckout(['src', 'test/simulation', 'test/planted', 'test/support', 'package.json'], copy)
  plantBug(mutation, copy)
}

/** Returns the seed's first violation, or null. */
async function firstViolation(flags: readonly string[], seed: number): Promise<string | null> {
  try {
    for await (const { violations } of resultsOf(MAIN, flags, seed, 1, 1)) return firstOf(violations)
    return null
  } catch (error) {
    return `the run crashed: ${firstLine(String(error))}`
  }
}

function firstOf([violation]: readonly string[]): string | null {
  return violation === undefined ? null : firstLine(violation)
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? ''
}

/** Caches whether each seed passes on the unmodified code. */
class BaselineSeeds {
  readonly #asked = new Map<string, Promise<boolean>>()

  passes(flags: readonly string[], seed: number): Promise<boolean> {
    const key = `${flags} ${seed}`
    const known = this.#asked.get(key) ?? firstViolation(flags, seed).then((result) => result === null)
    this.#asked.set(key, known)
    return known
  }
}

/**
 * Runs seeds until one fails that passes without the bug. Returns null if none fails. With `invariant`, only its
 * violations count. Otherwise a crash counts too.
 */
async function seedsToCatch(
  main: string,
  { invariant, tiers, faults }: Mutation,
  seedsMax: number,
  baseline: BaselineSeeds,
): Promise<Caught | null> {
  const flags = [...(tiers ? ['--tiering'] : []), ...(faults ? ['--faults', faults.join()] : [])]
  for (let next = 1; next <= seedsMax;) {
    let seed = next - 1
    let violation: string | null = null
    try {
      for await (const { violations } of resultsOf(main, flags, next, seedsMax - next + 1, 1)) {
        seed++
        violation = firstOf(
          violations.filter((one) => invariant === undefined || one.startsWith(`${invariant}: `)),
        )
        if (violation !== null) break
      }
    } catch (error) {
      // Throws if the copy does not even load, which must not count as a catch.
      executeSync([process.execPath, main, '--seeds', '0', '--every', '1'])
      seed++
      next = seed + 1
      if (invariant !== undefined) continue
      violation = `the run crashed: ${firstLine(String(error))}`
    }
    if (violation === null) return null
    if (await baseline.passes(flags, seed)) return { seeds: seed, violation }
    console.log(`seed ${seed} also fails without a planted bug`)
    next = seed + 1
  }
  return null
}

/** Returns null if none of the first `seedsMax` seeds catches the bug. */
export async function caughtWith(
  mutation: Mutation,
  seedsMax: number,
  baseline = new BaselineSeeds(),
): Promise<Caught | null> {
  const copy = mkdtempSync(join(tmpdir(), 'sluice-planted-'))
  try {
    plant(mutation, copy)
    return await seedsToCatch(join(copy, 'test/simulation/main.ts'), mutation, seedsMax, baseline)
  } finally {
    rmSync(copy, { recursive: true, force: true })
  }
}

/**
 * Tests one planted bug per core, and prints each result and then a table. Returns false if a bug was missed.
 * `only` selects bugs by a substring of their name.
 */
export async function plantAll(only: string | null, seedsMax: number): Promise<boolean> {
  const chosen = mutations.filter(({ name }) => only === null || name.includes(only))
  const left = [...chosen]
  const baseline = new BaselineSeeds()
  const outcomes = new Map<string, Caught | null>()
  const plantOn = async (): Promise<void> => {
    for (let mutation = left.shift(); mutation !== undefined; mutation = left.shift()) {
      const caught = await caughtWith(mutation, seedsMax, baseline)
      outcomes.set(mutation.name, caught)
      const result =
        caught === null ? `MISSED in ${seedsMax} seeds` : `${caught.seeds} seeds: ${caught.violation}`
      console.log(`${mutation.name.padEnd(60)} ${result}`)
    }
  }
  await Promise.all(Array.from({ length: availableParallelism() }, plantOn))
  for (const line of table(chosen, outcomes)) console.log(line)
  return chosen.every(({ name }) => outcomes.get(name) != null)
}

/** One row per bug, followed by a summary. */
function table(chosen: readonly Mutation[], outcomes: ReadonlyMap<string, Caught | null>): readonly string[] {
  const rows = chosen.map(({ name }) => {
    const caught = outcomes.get(name)
    return `| ${name} | ${caught?.seeds ?? 'missed'} | ${caught?.violation.split(': ', 1)[0] ?? ''} |`
  })
  const counts = [...outcomes.values()].flatMap((caught) => (caught === null ? [] : [caught.seeds]))
  const sorted = counts.sort((one, other) => one - other)
  return [
    '',
    '| planted bug | seeds | caught by |',
    '| --- | --- | --- |',
    ...rows,
    '',
    `${counts.length} of ${chosen.length} caught; median ${sorted[sorted.length >> 1] ?? '-'} seeds, worst ${sorted.at(-1) ?? '-'}`,
  ]
}
