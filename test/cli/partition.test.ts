/** `sluice partition …` with missing or invalid arguments. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it('rejects elect-leader --partitions without a topic', async () => {
  await using world = await startSimulation({ topics: ['orders', 'prices'] })
  const { output, errors, exitCode } = await sluiceIn(
    world,
    'partition elect-leader --unclean --partitions 0 --execute',
  )
  expect([output, errors, exitCode]).toEqual(['', 'sluice: --partitions requires a topic\n', 1])
})

it('rejects an unknown partition', async () => {
  await using world = await startSimulation({ topics: ['orders', 'prices'] })
  const { output, errors, exitCode } = await sluiceIn(
    world,
    'partition reassign orders --to 1 --partitions 0,4',
  )
  expect([output, errors, exitCode]).toEqual(['', 'sluice: topic orders has no partition 4\n', 3])
})
