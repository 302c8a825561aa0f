/** Kills and freezes workers while they copy a growing file. CONNECT_BOOTSTRAP selects another cluster, such as Apache Kafka. */
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { eventually } from '../../support/wait.ts'
import { spawnWorker } from './support.ts'

it.concurrent.for(['enabled', 'disabled'])(
  'loses no line with exactly once %s',
  { timeout: 180_000 },
  async (exactlyOnce, { onTestFinished }) => {
    const directory = mkdtempSync(join(tmpdir(), 'connect-'))
    const [input, output, topic] = [
      join(directory, 'in'),
      join(directory, 'out'),
      `${exactlyOnce}-${Date.now()}`,
    ]
    const external = process.env.CONNECT_BOOTSTRAP
    await using cluster = external ? null : await startCluster()
    const bootstrap = external ? [external] : cluster.bootstrap
    await using client = new Client({ bootstrap })
    await client.admin.createTopics([{ name: topic, partitions: 1 }])
    const configs = {
      'group.id': topic,
      'allowed.directories': directory,
      'exactly.once.source.support': exactlyOnce,
      'value.converter': 'StringConverter',
      'session.timeout.ms': 6_000,
      'consumer.session.timeout.ms': 6_000,
    }
    const workers = await Promise.all([spawnWorker(bootstrap, configs), spawnWorker(bootstrap, configs)])
    let count = 0
    const writer = setInterval(
      () => appendFileSync(input, Array.from({ length: 50 }, () => `${count++}\n`).join('')),
      10,
    )
    onTestFinished(() => {
      clearInterval(writer)
      for (const { child } of workers) child.kill('SIGKILL')
      rmSync(directory, { recursive: true })
    })
    await workers[0].create(`${topic}-in`, { 'connector.class': 'FileStreamSource', file: input, topic })
    await workers[1].create(`${topic}-out`, {
      'connector.class': 'FileStreamSink',
      file: output,
      topics: topic,
    })
    const ownerSeenBy = async (worker) =>
      `http://${(await worker.tasksAre(`${topic}-in`)).tasks[0].worker_id}`

    for (const signal of ['SIGSTOP', 'SIGKILL']) {
      await sleep(1_500)
      const url = await ownerSeenBy(workers[0])
      const [owner, other] = workers[0].url === url ? workers : workers.toReversed()
      owner.child.kill(signal)
      await eventually(async () => (await ownerSeenBy(other)) === other.url)
      await sleep(500)
      // The frozen worker wakes up and still believes that it owns the task.
      owner.child.kill('SIGCONT')
    }
    clearInterval(writer)

    const values = []
    for await (const { value } of client.consumer({ topics: [topic] }))
      if (values.push(Number(`${value}`)) && values.at(-1) === count - 1) break
    expect(new Set(values).size).toBe(count)
    if (exactlyOnce === 'enabled') expect(values.findIndex((value, index) => value !== index)).toBe(-1)
    const lines = () => new Set(existsSync(output) ? readFileSync(output, 'utf8').split('\n') : [])
    await eventually(() => lines().has(String(count - 1)))
    const written = lines()
    expect(values.filter((value) => !written.has(String(value)))).toEqual([])
  },
)
