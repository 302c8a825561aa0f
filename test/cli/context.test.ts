/** The argument parsers that the commands share. */

import { expect, it } from 'vitest'
import { parseTime } from '../../src/cli/grammar/values.ts'
import { table } from '../../src/cli/output.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it('rejects an empty string as a number', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a', 'b'] } })
  const { errors, output, exitCode } = await sluiceIn(world, 'topic delete-records orders  2 --execute')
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

it('never silently takes another address for client properties that name none', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const run = (words: string, text: string, overrides = {}) =>
    sluiceIn(world, words, undefined, overrides, () => Buffer.from(text))

  for (const key of ['bootstrap.server', 'boostrap.servers', 'metadata.broker.list', 'Brokers'])
    expect(await run('topic delete orders --command-config p --execute', `${key}=prod:9092`)).toMatchObject({
      errors: `sluice: p: "${key}" is unknown; write bootstrap.servers\n`,
      exitCode: 1,
    })

  const listed = { output: expect.stringContaining('orders'), exitCode: 0 }
  for (const [text, warning] of [
    ['', 'p is empty, so the address is node-1:9092'],
    ['client.id=me', 'p has no bootstrap.servers, so the address is node-1:9092'],
    ['bootstrap.servers=', 'p has no bootstrap.servers'],
    ['bootstrap.server=node-1:9092', 'p: "bootstrap.server" is unknown'],
  ])
    expect(await run('topic list --command-config p', text)).toMatchObject({
      ...listed,
      errors: expect.stringContaining(`Warning: ${warning}`),
    })

  const environment = { SLUICE_BOOTSTRAP: 'node-1:9092', SLUICE_COMMAND_CONFIG: 'p' }
  for (const text of ['', 'bootstrap.server=prod:9092']) {
    const quiet = { ...listed, errors: '' }
    expect(await run('topic list --command-config p --bootstrap node-1:9092', text)).toMatchObject(quiet)
    expect(await run('topic list', text, { environment })).toMatchObject(quiet)
  }

  const byDefault = await run('topic list', '', { environment: { SLUICE_COMMAND_CONFIG: 'p' } })
  expect(byDefault.errors).toContain('p is empty, so the address is localhost:9092')
})

it('aligns wide characters and combining marks in a table', () => {
  const rows = [
    { id: '注文', n: 1 },
    { id: 'e\u0301', n: 22 },
  ]
  expect(table(rows, ['id', 'n'])).toBe('ID     N\n注文   1\ne\u0301     22\n')
})
