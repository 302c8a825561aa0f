/** Three registry processes take concurrent writes while their leader is killed or paused. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { httpClient, spawnService } from '../support.ts'
import { avro } from './schemas.ts'

const FAULT_COUNT = 20
const SESSION_TIMEOUT_MS = 1_000

it('loses no acknowledged schema and repeats no id', { timeout: 300_000 }, async () => {
  await using cluster = await startCluster({
    nodes: 3,
    configs: { 'group.min.session.timeout.ms': SESSION_TIMEOUT_MS },
  })
  const start = () =>
    spawnService(
      'registry',
      cluster.bootstrap,
      '--set',
      `kafkagroup.session.timeout.ms=${SESSION_TIMEOUT_MS}`,
    )
  const instances = [await start(), await start(), await start()]
  const acknowledged = new Map<string, number>()
  let isDone = false
  let attemptCount = 0
  const write = async (writer: number) => {
    while (!isDone) {
      const name = `s${attemptCount++}`
      const call = httpClient(instances[writer % 3].url)
      const response = await call(`POST /subjects/${name}/versions`, avro(name)).catch(() => null)
      if (response?.status === 200) acknowledged.set(name, response.body.id)
      await sleep(response?.status === 200 ? 5 : 50)
    }
  }
  const findLeader = async () => {
    for (;;)
      for (const [index, { url }] of instances.entries())
        if ((await httpClient(url)('GET /metrics')).text.includes('sluice_registry_leader 1')) return index
  }
  const progress = async () => {
    const goal = acknowledged.size + 12
    await expect.poll(() => acknowledged.size, { timeout: 30_000 }).toBeGreaterThan(goal)
  }
  const writers = [0, 1, 2, 3, 4, 5].map(write)
  try {
    for (let fault = 0; fault < FAULT_COUNT; fault++) {
      await progress()
      const index = await findLeader()
      const { child, exited } = instances[index]
      child.kill(fault % 2 === 0 ? 'SIGKILL' : 'SIGSTOP')
      // Its successor writes first, so a paused leader wakes with queued requests and stale state.
      await progress()
      if (fault % 2 === 0) instances[index] = await exited.then(start)
      else child.kill('SIGCONT')
    }
    isDone = true
    await Promise.all(writers)
    instances.push(await start())
    for (const { url } of instances) {
      const { body } = await httpClient(url)('GET /schemas')
      const stored = new Map(body.map(({ subject, id }) => [subject, id]))
      expect(new Set(stored.values()).size).toBe(body.length)
      expect([...acknowledged].filter(([subject, id]) => stored.get(subject) !== id)).toEqual([])
    }
    console.log(`${acknowledged.size} of ${attemptCount} writes acknowledged`)
  } finally {
    isDone = true
    for (const { child } of instances) child.kill('SIGKILL')
  }
})
