/**
 * Rewrites test/streams/java-results.txt, which `npm test` replays. It needs Java and Maven.
 *
 *   npm run interop -- streams-record
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { caseOf } from '../support/streams/cases.ts'
import { javaResults, KNOWN_DIFFERENCES } from '../support/streams/java-results.ts'

const SEED_COUNT = 1_100
const RECORDED_COUNT = 220

/** Each operator that emitted a record: with its variant and its store, and after the operators of its parents. */
function featuresOf({ steps, expected }): string[] {
  const nodes = steps.map((step) => step.split(' '))
  const output = ` ${expected.join(' ')}`
  return nodes.flatMap(([operator, first, second, variant, store], id) => {
    if (first === '-' || !output.includes(` ${id}:`)) return []
    const parents = [first, second].flatMap((parent, side) =>
      parent === '-' ? [] : `${side} ${nodes[parent][0]} ${nodes[parent][4]}`,
    )
    const kind = `${operator} ${variant.split('-')[0]}`
    return [kind, `${operator} ${variant} ${store}`, ...parents.map((parent) => `${kind} after ${parent}`)]
  })
}

const seeds = Array.from({ length: SEED_COUNT }, (_, index) => index + 1)
const candidates = javaResults(seeds.map((seed) => ({ ...caseOf(seed), seed })))
  .filter(
    ({ seed, expected }) =>
      !KNOWN_DIFFERENCES.includes(seed) && !expected.some((line) => line.startsWith('error')),
  )
  .map((one) => ({ ...one, features: featuresOf(one) }))

// It takes the case that adds most, where a feature is worth less each time it occurs.
const counts = new Map()
const worthOf = ({ features }) =>
  features.reduce((sum, feature) => sum + 1 / (1 + (counts.get(feature) ?? 0)), 0)
const chosen = []
while (chosen.length < RECORDED_COUNT) {
  const [best] = candidates.sort((a, b) => worthOf(b) - worthOf(a) || a.seed - b.seed).splice(0, 1)
  for (const feature of best.features) counts.set(feature, (counts.get(feature) ?? 0) + 1)
  chosen.push(best)
}

const blocks = chosen
  .sort((a, b) => a.seed - b.seed)
  .map(({ seed, steps, inputs, expected }) => [
    `seed ${seed}`,
    ...steps,
    ...inputs.map((input, index) => `${input.replace('input ', '')} > ${expected[index]}`.trim()),
  ])
writeFileSync(
  join(import.meta.dirname, '../../streams/java-results.txt'),
  `${blocks.map((lines) => lines.join('\n')).join('\n\n')}\n`,
)
