/** Compares Sluice's responses in the scenario of tiered storage with Kafka's. */
import { join } from 'node:path'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { type Observations, runScenario } from './scenario.ts'

export const RECORDING = join(import.meta.dirname, 'kafka-responses.json')

interface Deliberate {
  readonly reason: string
  /** Returns the response that Sluice must give instead of Kafka's, or null. */
  replace(label: string, kafka: Observations): string | null
}

const offsetOf = (response: string): number => Number(/offset (-?\d+)/.exec(response)[1])

const DELIBERATE: readonly Deliberate[] = [
  {
    reason: 'a log start offset in tiered storage has the leader epoch -1, which clients take for unknown',
    replace(label, kafka) {
      if (!label.endsWith(': ListOffsets -2')) return null
      const isRemote = offsetOf(kafka[label]) < offsetOf(kafka[label.replace(/-2$/, '-4')])
      return isRemote ? kafka[label].replace(/epoch 0$/, 'epoch -1') : null
    },
  },
  {
    reason: 'the largest timestamp is searched in both tiers, and by Kafka only in the local one',
    replace: (label) =>
      label === 'newest-is-remote: uploaded: ListOffsets -3'
        ? 'NONE offset 25 timestamp 1700000500000 epoch 0'
        : null,
  },
]

export async function observeSluice(): Promise<Observations> {
  const configs = { 'remote.log.manager.task.interval.ms': 200, 'log.retention.check.interval.ms': 200 }
  await using cluster = await startCluster({ tieredStorage: true, configs })
  return await runScenario(cluster.bootstrap.join())
}

export function differencesOf(kafka: Observations, sluice: Observations) {
  const expected = { ...kafka }
  const deliberate = new Map<string, number>()
  for (const label of Object.keys(kafka))
    for (const { reason, replace } of DELIBERATE) {
      const replaced = replace(label, kafka)
      if (replaced === null) continue
      expected[label] = replaced
      deliberate.set(reason, (deliberate.get(reason) ?? 0) + 1)
    }

  const labels = [...new Set([...Object.keys(expected), ...Object.keys(sluice)])]
  return {
    unexpected: labels
      .filter((label) => sluice[label] !== expected[label])
      .map((label) => `${label}: ${sluice[label]} instead of ${expected[label]}`),
    deliberate,
  }
}
