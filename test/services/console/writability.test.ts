/** The console tells topics that refuse writes from those that only lack a replica. */
import { afterAll, expect, it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { serviceContext } from '../support.ts'
import { consoleClient } from './support.ts'

const cluster = await startCluster({
  nodes: 3,
  topics: ['three'],
  users: { ada: 'ada-secret', bob: 'bob-secret' },
  acls: [
    { user: 'ada', allow: ['DESCRIBE'], topic: '*' },
    { user: 'ada', allow: ['DESCRIBE'], cluster: true },
    { user: 'bob', allow: ['ALL'], topic: '*' },
  ],
})
const service = await startConsole(serviceContext(cluster, {}))
afterAll(async () => {
  await service.close()
  await cluster.close()
})

async function loggedIn(user: string) {
  const api = await consoleClient(service.url)
  await api.logIn(user, `${user}-secret`, 'plain')
  return api
}

it('warns before a restart, and shows what is not writable during it', { timeout: 60_000 }, async () => {
  // Ada learns it from the cluster's health, and Bob from the topics' configs.
  const [ada, bob] = await Promise.all(['ada', 'bob'].map(loggedIn))
  // More partitions than the health report lists.
  await bob.post('topic/create', {
    topic: 'strict',
    partitions: 110,
    configs: { 'min.insync.replicas': '3' },
  })
  expect((await bob.get('topic/warnings', { topic: 'strict' })).body).toEqual([
    expect.stringContaining('to strict stop whenever a replica restarts'),
  ])
  expect((await bob.get('topic/warnings', { topic: 'three' })).body).toEqual([])
  expect((await ada.get('cluster/health')).body.value.brokers[0].restart).toEqual({
    isSafe: true,
    interruptsWrites: true,
    verdict: 'yes, but writes to strict stop',
  })

  await cluster.kill(3)
  for (const api of [ada, bob]) {
    await expect
      .poll(async () => (await api.get('topics')).body.filter(({ isInternal }) => !isInternal), {
        timeout: 30_000,
      })
      .toMatchObject([
        { name: 'strict', underReplicatedCount: 110, notWritableCount: 110 },
        { name: 'three', underReplicatedCount: 1, notWritableCount: 0 },
      ])
    expect((await api.get('topic', { topic: 'strict' })).body.notWritableCount).toBe(110)
    expect((await api.get('cluster/trouble')).body.filter(({ kind }) => kind === 'topic')).toMatchObject([
      { name: 'strict', severity: 'bad' },
    ])
    expect((await api.get('cluster/health')).body.value.problems).toContain(
      '110 partitions are below min ISR, so writes with acks=all fail.',
    )
  }

  await cluster.kill(2)
  await expect
    .poll(async () => (await bob.get('cluster/health')).body.value?.problems, { timeout: 30_000 })
    .toContainEqual(expect.stringMatching(/has no working controller quorum/))
})
