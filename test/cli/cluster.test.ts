/** Inspection commands during a controller election, and feature upgrades. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { updateFeatures } from '../../src/protocol/messages/update-features.ts'
import { sluiceIn } from './simulated-terminal.ts'

it.each([
  { words: 'cluster describe', api: 'DescribeQuorum' },
  { words: 'cluster brokers', api: 'DescribeCluster' },
  { words: 'partition list-reassignments', api: 'ListPartitionReassignments' },
] as const)('sluice $words retries after a timeout', async ({ words, api }) => {
  await using world = await startSimulation({ topics: ['orders'] })
  const fault = world.fail(api, { code: 'REQUEST_TIMED_OUT', times: 1 })
  const { errors, exitCode } = await sluiceIn(world, words)
  expect([errors, exitCode, fault.count]).toEqual(['', 0, 1])
})

it('sluice cluster upgrade previews and then finalizes the newest levels', async () => {
  await using world = await startSimulation({})
  const feature = 'eligible.leader.replicas.version'
  const rowsOf = async (words: string) => JSON.parse((await sluiceIn(world, `${words} -o json`)).output)
  expect((await sluiceIn(world, 'cluster upgrade')).output).toContain('Every feature is at the newest level')
  const featureUpdates = [{ feature, maxVersionLevel: 0, upgradeType: 2 }]
  await world.settled(world.client().request(null, updateFeatures, { timeoutMs: 5_000, featureUpdates }))

  expect(await rowsOf('cluster upgrade --dry-run')).toEqual([{ feature, finalized: 0, target: 1 }])
  expect(await rowsOf('cluster features')).toContainEqual({
    feature,
    finalized: 0,
    newest: 1,
    brokersBehind: null,
  })
  expect((await sluiceIn(world, 'cluster upgrade')).output).toContain('Finalized')
  expect(await rowsOf('cluster features')).toContainEqual({
    feature,
    finalized: 1,
    newest: 1,
    brokersBehind: null,
  })
})
