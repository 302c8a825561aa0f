/** Builds inputs for the planner, and applies its plans to them. */
import { planBalance } from '../../../src/coordination/balancer/plan.ts'

export const GB = 1e9
export const limits = {
  diskShareMax: 0.9,
  relievesDisks: true,
  bytesDifferenceMin: GB,
  trafficBytesPerSecondMin: 1e6,
  movesLeaders: true,
}

export function broker(id: number, fields = {}) {
  return { id, rack: null, state: 'available', capacityBytes: Number.POSITIVE_INFINITY, ...fields }
}

/** Spreads the replicas over the first `brokerCount` brokers in turn. */
export function roundRobin(
  count: number,
  brokerCount: number,
  factor: number,
  fieldsOf = (_index: number) => ({}),
) {
  return Array.from({ length: count }, (_, partition) => ({
    topicId: 't',
    partition,
    replicas: Array.from({ length: factor }, (_, replica) => 1 + ((partition + replica) % brokerCount)),
    sizeBytes: 0,
    bytesInPerSecond: 0,
    mobility: 'any',
    ...fieldsOf(partition),
  }))
}

export function bytesByBroker(partitions): Map<number, number> {
  const bytes = new Map()
  for (const { replicas, sizeBytes } of partitions)
    for (const id of replicas) bytes.set(id, (bytes.get(id) ?? 0) + sizeBytes)
  return bytes
}

export function planner(brokers, partitions, onlyRepairs = false) {
  const bytes = bytesByBroker(partitions)
  return planBalance({
    brokers: brokers.map((one) => ({ ...one, usedBytes: bytes.get(one.id) ?? 0 })),
    partitions,
    limits,
    onlyRepairs,
  })
}

/** Returns the plan, and the partitions after it. */
export function plan(brokers, partitions, onlyRepairs = false) {
  const work = planner(brokers, partitions, onlyRepairs)
  let step = work.next()
  while (!step.done) step = work.next()
  const targets = new Map(step.value.moves.map((move) => [move.partition, move.after]))
  return {
    ...step.value,
    partitions: partitions.map((one) => ({ ...one, replicas: targets.get(one.partition) ?? one.replicas })),
  }
}

/** The largest distance from the mean, as a share of it. */
export function deviation(values: readonly number[]): number {
  const mean = values.reduce((sum, value) => sum + value) / values.length
  return Math.max(...values.map((value) => Math.abs(value - mean))) / mean
}
