/** How a script tells failures apart: by the exit code, and in JSON. */
import { afterAll, expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

const world = await startSimulation({ topics: ['orders'] })
afterAll(() => world.close())

it.each([
  ['topic describe nope', 3, 'not-found', 'UNKNOWN_TOPIC_OR_PARTITION'],
  ['group describe nope', 3, 'not-found', 'GROUP_ID_NOT_FOUND'],
  ['group delete -r nope.*', 3, 'not-found', null],
  ['topic describe orders --bootstrap nowhere:1', 4, 'unreachable', 'CONNECTION_FAILED'],
  ['topic delete orders --if-exists --execute --bootstrap nowhere:1', 4, 'unreachable', 'CONNECTION_FAILED'],
  ['topic delete orders', 5, 'not-confirmed', null],
  ['topic create orders', 1, 'failed', 'TOPIC_ALREADY_EXISTS'],
  ['topic create a -p many', 1, 'failed', null],
])('%s exits with %i', async (words, exitCode, kind, code) => {
  const asText = await sluiceIn(world, words)
  expect(asText.exitCode).toBe(exitCode)

  for (const format of ['-o json', '--json', '--output=jsonl']) {
    const asJson = await sluiceIn(world, `${words} ${format}`)
    expect(asJson).toMatchObject({ exitCode, output: '' })
    const { error } = JSON.parse(asJson.errors)
    expect(error).toEqual({ kind, code, message: expect.any(String) })
    expect(asText.errors).toContain(error.message)
  }
})

it('takes no name for a format', async () => {
  expect((await sluiceIn(world, 'group describe -- --json')).errors).toMatch(/^sluice: /)
})

it('keeps a failure as text on request', async () => {
  const environment = { SLUICE_BOOTSTRAP: 'node-1:9092', SLUICE_ERROR_FORMAT: 'text' }
  expect((await sluiceIn(world, 'topic describe nope --json', undefined, { environment })).errors).toMatch(
    /^sluice: /,
  )
})
