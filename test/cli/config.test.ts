/** `sluice config` for what has no settings. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it.each(['config describe one -t broker', 'config alter one -t broker --set log.retention.ms=1'])(
  'says in %s that a broker goes by its id',
  async (words) => {
    await using world = await startSimulation()
    const { errors, exitCode } = await sluiceIn(world, words)
    expect([errors, exitCode]).toEqual([expect.stringContaining('"one" is not a broker id'), 1])
  },
)
