/** Inspection commands during a controller election. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it.each([
  { words: 'cluster describe', api: 'DescribeQuorum' },
  { words: 'cluster brokers', api: 'DescribeCluster' },
  { words: 'partition list-reassignments', api: 'ListPartitionReassignments' },
] as const)('sluice $words retries after a timeout', async ({ words, api }) => {
  await using world = await startSimulation({ topics: ['orders'] })
  const fault = world.fail(api, { code: 'REQUEST_TIMED_OUT', times: 1 })
  const { errors, exitCode } = await sluiceIn(world, words)
  expect([errors, exitCode, fault.struck]).toEqual(['', 0, 1])
})
