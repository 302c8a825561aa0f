/** `sluice produce` with slow, invalid or failing input. */
import { expect, it } from 'vitest'
import { LATEST, lookUpOffset } from '../../src/client/consumer/list-offsets.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it('reports a batch that failed while it waited for input', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { clock } = world.client().world
  async function* slowly(): AsyncGenerator<Buffer> {
    yield Buffer.from('line\n'.repeat(1_000))
    await new Promise<void>((resolve) => {
      clock.schedule(10_000, resolve)
    })
    yield Buffer.from('last\n')
  }
  world.fail('Produce', { code: 'TOPIC_AUTHORIZATION_FAILED' })
  const { errors, exitCode } = await sluiceIn(world, 'produce orders', slowly())
  expect(exitCode).toBe(1)
  expect(errors).toBe('sluice: orders-0: not authorized to access the topic (TOPIC_AUTHORIZATION_FAILED)\n')
})

it('sends a partial batch when the input pauses', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const client = world.client()
  const ends: number[] = []
  async function* slowly(): AsyncGenerator<Buffer> {
    for (const line of ['one\n', 'two\nthree\n']) {
      yield Buffer.from(line)
      await client.pause(1_000)
      ends.push(await lookUpOffset(client, 'orders', 0, LATEST))
    }
  }
  expect((await sluiceIn(world, 'produce orders', slowly())).errors).toBe('3 records sent to orders\n')
  expect(ends).toEqual([1, 3])
})

it('sends and counts the lines before an invalid line', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  async function* lines(): AsyncGenerator<Buffer> {
    yield Buffer.from('a:1\nb:2\nc\nd:4\n')
  }
  const { errors, exitCode } = await sluiceIn(world, 'produce orders --key-separator :', lines())
  expect([exitCode, errors]).toEqual([
    1,
    'sluice: line 3: no ":" between key and value: c\n2 records sent. To resume at line 3, use --skip 2.\n',
  ])
  expect(await world.settled(lookUpOffset(world.client(), 'orders', 0, LATEST))).toBe(2)
})

it('sends and counts the lines before a read error', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  async function* lines(): AsyncGenerator<Buffer> {
    yield Buffer.from('a\nb\n')
    throw new Error('EIO: i/o error, read')
  }
  const { errors, exitCode } = await sluiceIn(world, 'produce orders', lines())
  expect([exitCode, errors]).toEqual([
    1,
    'sluice: line 3: cannot read standard input: EIO: i/o error, read\n2 records sent. To resume at line 3, use --skip 2.\n',
  ])
  expect(await world.settled(lookUpOffset(world.client(), 'orders', 0, LATEST))).toBe(2)
})
