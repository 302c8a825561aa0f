/** Helpers for the producer's tests. */

import { Cluster } from '../../../src/client/cluster.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import type { ConsumerRecord } from '../../../src/client/consumer/consumer-record.ts'
import { Producer, type ProducerOptions } from '../../../src/client/producer/producer.ts'
import type { SimulatedCluster } from '../../../src/embedded/start-simulation.ts'

export function numbers(count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(index))
}

export async function stored(world: SimulatedCluster, topic = 'orders'): Promise<ConsumerRecord[]> {
  const consumer = new Consumer(world.client(), { topics: [topic], maxPollRecords: 100_000 })
  const records: ConsumerRecord[] = []
  for (;;) {
    const batches = await world.settled(consumer.poll({ timeoutMs: 1_000 }))
    if (batches.length === 0) break
    for (const batch of batches) records.push(...batch.records)
  }
  await world.settled(consumer.close())
  return records
}

export async function storedValues(world: SimulatedCluster, topic = 'orders'): Promise<string[]> {
  return (await stored(world, topic)).map(({ value }) => String(value))
}

/** A producer whose Produce requests and timers can be inspected. */
export function observedProducer(world: SimulatedCluster, options: ProducerOptions = {}, codecPool?: object) {
  const base = world.client().world
  const requests: { nodeId: number; endMs: number; durationMs: number; batches: { records: number }[] }[] = []
  const timers = new Set<object>()
  const clock = {
    wallMs: () => base.clock.wallMs(),
    monotonicMs: () => base.clock.monotonicMs(),
    endOfTurn: (callback: () => void) => base.clock.endOfTurn(callback),
    schedule(delayMs: number, callback: () => void) {
      const timer = base.clock.schedule(delayMs, () => timers.delete(timer) && callback())
      timers.add(timer)
      return { cancel: () => timers.delete(timer) && timer.cancel() }
    },
  }
  const publish = (event: string, message: () => object): void => {
    if (event === 'producer:request') requests.push({ ...message(), endMs: clock.monotonicMs() })
  }
  const cluster = new Cluster({ ...base, clock, publish, codecPool }, { bootstrap: ['node-1:9092'] })
  return { producer: new Producer(cluster, options), cluster, requests, timers }
}
