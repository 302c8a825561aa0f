/** The fast path for inexact numbers must agree with the parser that reports every number. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { JsonNumber, parseJson, parseJsonExactly } from '../../src/serde/json.ts'

const INEXACT = ['1.10', '-0', '1e2', '9007199254740993', '-12345678901234567890.5']
const parse = (text: string) => parseJsonExactly(text, 10, (number) => new JsonNumber(number))
const outcomeOf = (work) => {
  try {
    return JSON.stringify(work(), (_, value) =>
      value instanceof JsonNumber
        ? INEXACT.includes(value.text)
          ? `inexact ${value.text}`
          : Number(value.text)
        : value,
    )
  } catch (error) {
    return error.name
  }
}

const scalars = fc.constantFrom(
  ...INEXACT,
  '7',
  '0.5',
  '01.10',
  '1.1.0',
  'null',
  '"a, 1.10 ]"',
  '"\\u00001.10"',
  '"\\\\"',
  '" 1.10',
  '"__proto__"',
)
const { json } = fc.letrec((tie) => ({
  json: fc.oneof(
    { maxDepth: 3 },
    scalars,
    fc.array(tie('json'), { maxLength: 3 }).map((items) => `[${items.join(' , ')}]`),
    fc
      .uniqueArray(fc.tuple(fc.oneof(fc.constantFrom('"a"', '"b"'), scalars), tie('json')), {
        maxLength: 2,
        selector: ([key]) => key,
      })
      .map((entries) => `{${entries.map((entry) => entry.join(' :')).join()}}`),
  ),
}))

it('reads and refuses the same texts as the slow parser', async () => {
  const texts = await fc.sample(json, { seed: 1, numRuns: 3_000 })
  const outcomes = texts.map((text) => {
    const outcome = outcomeOf(() => parse(text))
    expect(outcome, text).toBe(outcomeOf(() => parseJson(text, 10)))
    return outcome
  })
  expect(outcomes.filter((outcome) => outcome.includes('inexact')).length).toBeGreaterThan(300)
})
