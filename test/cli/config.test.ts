/** `sluice config` with an invalid resource name. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it.each(['config describe one -t broker', 'config alter one -t broker --set log.retention.ms=1'])(
  '%s requires a numeric broker id',
  async (words) => {
    await using world = await startSimulation()
    const { errors, exitCode } = await sluiceIn(world, words)
    expect([errors, exitCode]).toEqual([expect.stringContaining('"one" is not a broker id'), 1])
  },
)
