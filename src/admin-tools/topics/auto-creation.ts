/** Says when a running client brings a deleted topic back, with the broker's defaults. It uses only Kafka's APIs, and fails no command. */
import type { ResourceConfigs } from '../../client/index.ts'
import {
  Admin,
  type Cluster,
  existingOnly,
  ONCE,
  partitionName,
  surveyGroups,
} from '../../client/internal.ts'
import { countOf } from '../../formats/amounts.ts'
import { topicsText } from '../impact/losses.ts'
import { orUnknown, type RecordCounter } from '../impact/record-counter.ts'
import { availableOffsets } from '../partial-results.ts'

/** A topic with a record of this age probably has a running producer. */
const RECENT_MS = 60_000
/** A busy client requests the metadata of a missing topic within this time. */
const WATCH_MS = 1_000
const WATCH_INTERVAL_MS = 200
const REMEDY = `Stop its clients first, or run: sluice config alter '' -t broker --set auto.create.topics.enable=false`

/** Null if auto-creation is off, or if the caller may not read the broker's configs. */
async function fetchDefaultPartitionCount(cluster: Cluster): Promise<number | null> {
  const fetchConfigs = async (): Promise<ResourceConfigs[]> => {
    await cluster.refresh([])
    return new Admin(cluster).describeConfigs(
      [{ type: 'broker', name: String(cluster.nodes[0]?.nodeId) }],
      ONCE,
    )
  }
  const configs = (await orUnknown(cluster, fetchConfigs()))?.[0]?.configs
  return configs?.['auto.create.topics.enable']?.value === 'true'
    ? Number(configs['num.partitions']?.value)
    : null
}

async function findWritten(counter: RecordCounter, topics: readonly string[]): Promise<string[]> {
  const { cluster } = counter
  const partitions = (await counter.fetchPartitions(topics)) ?? []
  const sinceMs = Math.max(1, Math.floor(cluster.calendar.wallMs() - RECENT_MS))
  const [recent, ends] = await Promise.all(
    [sinceMs, 'latest' as const].map((at) =>
      orUnknown(cluster, availableOffsets(new Admin(cluster), partitions, at, ONCE)),
    ),
  )
  return partitions
    .filter((one) => (recent?.get(partitionName(one)) ?? Infinity) < (ends?.get(partitionName(one)) ?? 0))
    .map(({ topic }) => topic)
}

async function findRead(cluster: Cluster): Promise<string[]> {
  const groups = (await orUnknown(cluster, surveyGroups(cluster))) ?? []
  return groups.flatMap(({ memberCount, partitions }) =>
    memberCount === 0 || typeof partitions === 'string' ? [] : partitions.map(({ topic }) => topic),
  )
}

/** The topics that have running clients, if the cluster lets those create topics. */
export async function findLikelyToReturn(
  counter: RecordCounter,
  topics: readonly string[],
): Promise<string[]> {
  const [count, written, read] = await Promise.all([
    fetchDefaultPartitionCount(counter.cluster),
    findWritten(counter, topics),
    findRead(counter.cluster),
  ])
  const used = new Set([...written, ...read])
  return count === null ? [] : topics.filter((topic) => used.has(topic))
}

/** For the preview of a deletion. */
export function describeLikelyReturn(topics: readonly string[]): string[] {
  if (topics.length === 0) return []
  return [
    `clients have just used ${topicsText(topics)}, and one that still runs creates it again with the broker's defaults. To keep the partitions and configs, empty a topic instead`,
  ]
}

/** Watches deleted topics briefly, and returns a warning for each that exists again. */
export async function watchForReturn(cluster: Cluster, topics: readonly string[]): Promise<string[]> {
  const admin = new Admin(cluster)
  for (let waitedMs = 0; topics.length > 0 && waitedMs < WATCH_MS; waitedMs += WATCH_INTERVAL_MS) {
    await cluster.pause(WATCH_INTERVAL_MS)
    const back = await orUnknown(cluster, existingOnly(admin.describeTopics(topics, ONCE)))
    if (back === null) break
    if (back.length === topics.length || waitedMs + WATCH_INTERVAL_MS >= WATCH_MS)
      return back.map(
        ({ name, partitions }) =>
          `a client has created topic ${name} again, with ${countOf(partitions.length, 'partition')} and the broker's default configs. ${REMEDY}`,
      )
  }
  return []
}

/** For a topic that exists although the caller meant to create it. Null unless it looks as auto-creation leaves it. */
export async function explainExisting(
  cluster: Cluster,
  topic: string,
  partitionCount: number,
): Promise<string | null> {
  const [count, described] = await Promise.all([
    fetchDefaultPartitionCount(cluster),
    orUnknown(cluster, new Admin(cluster).describeConfigs([{ type: 'topic', name: topic }], ONCE)),
  ])
  const hasOwnConfigs = Object.values(described?.[0]?.configs ?? {}).some(({ source }) => source === 'topic')
  if (count !== partitionCount || hasOwnConfigs) return null
  return `topic ${topic} has the broker's defaults, with ${countOf(count, 'partition')}, so a running client may have created it automatically. ${REMEDY}`
}
