/**
 * Replays what Kafka Streams 4.3.1 emitted for generated topologies. `npm run interop -- streams-record` records them.
 *
 * A case has its steps, and then a line per input: `SOURCE KEY VALUE TIME > NODE:KEY=VALUE@TIME ...`.
 */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { OPERATORS } from '../interop/support/streams/cases.ts'
import { runCase } from '../interop/support/streams/run-case.ts'

const cases = readFileSync(new URL('java-results.txt', import.meta.url), 'utf8')
  .trim()
  .split('\n\n')
  .map((block) => {
    const [title, ...lines] = block.split('\n')
    return [title, lines.filter((line) => !line.includes('>')), lines.filter((line) => line.includes('>'))]
  })

it.each(cases)('emits what Java does for %s', (_title, steps, recorded) => {
  const inputs = recorded.map((line) => line.split(' >')[0])
  const emitted = runCase({ steps, inputs: inputs.map((input) => `input ${input}`) })
  expect([...steps, ...emitted.map((line, index) => `${inputs[index]} > ${line}`.trim())]).toEqual([
    ...steps,
    ...recorded,
  ])
})

it('has every variant of every operator, and each with every kind of store', () => {
  const steps = cases.flatMap(([, own]) => own.map((step) => step.split(' ')))
  const present = new Set(
    steps.flatMap(([operator, , , variant, store]) => [`${operator} ${variant}`, `${operator} ${store}`]),
  )
  const wanted = OPERATORS.flatMap(([operator, , , variants = ['-'], stores = ['-']]) =>
    [...variants, ...stores].map((word) => `${operator} ${word}`),
  )
  expect(wanted.filter((one) => !present.has(one))).toEqual([])
})
