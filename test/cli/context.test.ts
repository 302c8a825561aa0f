/** The argument parsers that the commands share. */
import { expect, it } from 'vitest'
import { parseTime } from '../../src/cli/context.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it('rejects an empty string as a number', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a', 'b'] } })
  const { errors, output, exitCode } = await sluiceIn(world, 'topic delete-records orders  2')
  expect({ errors, output, exitCode }).toEqual({
    errors: expect.stringContaining("invalid for argument 'partition'. expected a non-negative integer."),
    output: '',
    exitCode: 1,
  })
})

it.each(['-2000', 'Dec 18 17:00 +0100'])('rejects "%s", which has no year', (text) => {
  expect(() => parseTime(text)).toThrow('is neither a date')
})

it.each(['01/02/2026', '1.2.2026', '1797552000000000'])('rejects the ambiguous time "%s"', (text) => {
  expect(() => parseTime(text)).toThrow(text)
})

it.each([
  ['2026-12-18', 1_797_552_000_000n],
  ['Fri Dec 18 00:00:00 UTC 2026', 1_797_552_000_000n],
  ['2002-01-01T00:00+14:00', 1_009_792_800_000n],
  ['1797552000000', 1_797_552_000_000n],
  ['1797552000', 1_797_552_000_000n],
  ['1h30m', 4_600_000n],
  ['-10s', 9_990_000n],
])('parses the time "%s"', (text, ms) => {
  expect(parseTime(text, 10_000_000)).toBe(ms)
})
