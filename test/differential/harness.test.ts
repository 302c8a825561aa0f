import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { type StartedCluster, startCluster } from '../../src/embedded/testing.ts'
import { deliberateDifferences } from './deliberate.ts'
import { profiles } from './profiles.ts'
import { runSequence, type Setup, sharedApis } from './sequence.ts'

async function setUp(first: StartedCluster, second: StartedCluster, only?: string): Promise<Setup> {
  const [sluice = '', peer = ''] = [...first.bootstrap, ...second.bootstrap]
  const apis = (await sharedApis(sluice, peer)).filter(({ api }) => api.name === (only ?? api.name))
  return { sluice, peer, apis, steps: 60 }
}

it('covers every served API, and finds no difference between two Sluice brokers', async () => {
  await using first = await startCluster()
  await using second = await startCluster()
  const setup = await setUp(first, second)
  expect(setup.apis.map(({ api }) => api.name).sort()).toEqual(Object.keys(profiles).sort())
  const steps = (await Promise.all([1, 2, 3].map((seed) => runSequence(setup, seed)))).flat()
  expect(steps.flatMap((step) => [...step.unexpected, ...step.deliberate])).toEqual([])
  expect(steps).toHaveLength(180)
})

it('reports a different error code', async () => {
  await using first = await startCluster()
  await using second = await startCluster()
  second.fail('Heartbeat', { code: 'NOT_COORDINATOR', times: 1 })
  const steps = await runSequence(await setUp(first, second, 'Heartbeat'), 1)
  expect(steps.flatMap((step) => step.unexpected)).toMatchObject([
    { path: 'errorCode', peer: 'NOT_COORDINATOR' },
  ])
})

it('reports different state behind equal responses', async () => {
  await using first = await startCluster()
  await using second = await startCluster({ configs: { 'compression.type': 'gzip' } })
  const steps = await runSequence(await setUp(first, second, 'Produce'), 1)
  expect(steps.at(-1)?.unexpected[0]?.path).toBe('state.logs.partitions.records.attributes')
})

it('has every deliberate difference documented', () => {
  const page = readFileSync(new URL('../../docs/reference/compatibility.md', import.meta.url), 'utf8')
  expect(deliberateDifferences.filter(({ title }) => !page.includes(`| ${title} |`))).toEqual([])
})
