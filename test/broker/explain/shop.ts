/** A topic of orders, and consumers that fail at some of them. In virtual time. */
import { expect, vi } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import { sluiceIn } from '../../cli/simulated-terminal.ts'

export async function startShop({ configs = {}, ...options } = {}) {
  const topics = [{ name: 'orders', partitions: 2 }, 'other']
  const collecting = vi.spyOn(MetricsRegistry.prototype, 'addCollector')
  const world = await startSimulation({
    topics,
    configs: { 'group.initial.rebalance.delay.ms': 0, ...configs },
    ...options,
  })
  const registries = new Set(collecting.mock.contexts)
  collecting.mockRestore()
  return Object.assign(shopOn(world), {
    [Symbol.asyncDispose]: () => world.close(),
    /** Null if no node has a series with this label. */
    async metric(name: string, value = 'billing', label = 'consumergroup') {
      const scrapes = [...registries].map((registry) => registry.scrape(10_000))
      const families = (await world.settled(Promise.all(scrapes)))
        .flat()
        .filter((family) => family.name === name)
      return (
        families.flatMap(({ samples }) => samples).find(({ labels }) => labels[label] === value)?.value ??
        null
      )
    },
  })
}

export function shopOn(world) {
  const client = new Client(world.client())
  const producer = client.producer()
  const sluice = (words: string | string[], terminal = {}) => sluiceIn(world, words, undefined, terminal)
  const must = async (words: string | string[]) => {
    const result = await sluice(words)
    expect(result.exitCode, result.errors).toBe(0)
    return result
  }
  return {
    world,
    client,
    sluice,
    must,
    json: async (words: string) => JSON.parse((await must(`${words} -o json`)).output),
    values: async (topic: string) =>
      (await must(`consume ${topic} --read-committed`)).output.split('\n').slice(0, -1),
    commit: (groupId: string, ...offsets: number[]) =>
      world.settled(
        client.admin.alterGroupOffsets(
          groupId,
          offsets.map((offset, partition) => ({ topic: 'orders', partition, offset })),
        ),
      ),

    /** Order n has the key `kn` and the value `vn`. */
    write(count: number, fields = {}, first = 0) {
      const records = Array.from({ length: count }, (_, index) => ({
        key: `k${first + index}`,
        value: `v${first + index}`,
        partition: 0,
        ...fields,
      }))
      return world.settled(producer.send('orders', records))
    },

    /** Like Spring's listener: it commits each record, and after a failure seeks back to it. */
    startApplication({
      groupId = 'billing',
      clientId = 'app',
      host = '',
      bad = [],
      commits = true,
      ...options
    } = {}) {
      const consumer = new Client(world.client(host || `${groupId}-app`, { clientId })).consumer({
        groupId,
        topics: ['orders'],
        offsetReset: 'earliest',
        ...options,
      })
      const { clock } = world.client().world
      const application = { handled: [], bad: new Set(bad), isRunning: true, consumer }
      const handle = async ({ topic, partition, records }) => {
        for (const { offset, value } of records) {
          if (application.bad.has(String(value))) {
            consumer.seek({ topic, partition, offset })
            return new Promise((resolve) => clock.schedule(1_000, resolve))
          }
          application.handled.push(String(value))
          // A member that has been removed cannot commit.
          if (commits) await consumer.commit([{ topic, partition, offset: offset + 1 }]).catch(() => {})
        }
      }
      const running = (async () => {
        while (application.isRunning)
          for (const batch of await consumer.poll({ timeoutMs: 500 })) await handle(batch)
        await consumer.close()
      })()
      return Object.assign(application, {
        stop() {
          application.isRunning = false
          return world.settled(running)
        },
      })
    },
  }
}

export const valuesOf = (...numbers: number[]) => numbers.map((number) => `v${number}`)
