/** Creates, grows, empties and deletes topics, for the CLI and the console. */
import {
  Client,
  ClientError,
  type CreatedTopic,
  type NewTopic,
  type PartitionOffset,
} from '../../client/index.ts'
import { Admin, type Cluster, describeTopics, ONCE, type TopicLayout } from '../../client/internal.ts'
import { withoutUnits } from '../../common/config/units.ts'
import { describeAmount, describeTopicDeletion } from '../impact/losses.ts'
import { orUnknown, type RecordCounter, withCounter } from '../impact/record-counter.ts'
import { sum } from '../partial-results.ts'
import { rangesOf, readRanges } from '../records/range-reader.ts'
import { Refusal } from '../refusal.ts'
import { describeLikelyReturn, explainExisting, findLikelyToReturn } from './auto-creation.ts'

/** The broker chooses what is left out. */
export interface TopicRequest {
  readonly name: string
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  readonly replicas?: NewTopic['replicas'] | undefined
  /** They may have units. */
  readonly configs?: Readonly<Record<string, string>> | undefined
}

export interface Creation extends TopicLayout {
  readonly isNew: boolean
  readonly warnings: readonly string[]
}

const BROKER_DEFAULT = -1
/** The end of each partition is searched for a key. */
const SAMPLE = { partitionsMax: 20, recordsMax: 100 }

export async function createTopic(
  cluster: Cluster,
  request: TopicRequest,
  mayExist = false,
): Promise<Creation> {
  const { name, replicas } = request
  const layout = replicas
    ? { replicas }
    : {
        partitions: request.partitions ?? BROKER_DEFAULT,
        replicationFactor: request.replicationFactor ?? BROKER_DEFAULT,
      }
  const configs = withoutUnits(request.configs)
  try {
    const [created] = (await new Admin(cluster).createTopics([{ name, ...layout, configs }], ONCE)) as [
      CreatedTopic,
    ]
    const { partitions, replicationFactor } = created
    return { partitions, replicationFactor, isNew: true, warnings: [] }
  } catch (error) {
    if (!(error instanceof ClientError && error.code === 'TOPIC_ALREADY_EXISTS')) throw error
    const described = describeTopics(cluster, [name])
    const partitions = (await (mayExist ? described : orUnknown(cluster, described)))?.[0]?.partitions ?? []
    const wantedCount = replicas?.length ?? request.partitions ?? partitions.length
    const differs = wantedCount !== partitions.length || Object.keys(configs).length > 0
    const cause = differs ? await explainExisting(cluster, name, partitions.length) : null
    if (!mayExist)
      throw cause === null
        ? error
        : new ClientError(error.code, `${error.message} (${error.code})\n${cause}`, false)

    const replicationFactor = partitions[0]?.replicaNodes.length ?? 0
    return {
      partitions: partitions.length,
      replicationFactor,
      isNew: false,
      warnings: cause === null ? [] : [cause],
    }
  }
}

/** Null if the caller may not read it. */
async function fetchCleanupPolicy(cluster: Cluster, name: string): Promise<string | null> {
  const described = await orUnknown(
    cluster,
    new Admin(cluster).describeConfigs([{ type: 'topic', name }], ONCE),
  )
  return described?.[0]?.configs['cleanup.policy']?.value ?? null
}

/** Null if the records could not be read. */
async function fetchHasKeys(cluster: Cluster, topic: string): Promise<boolean | null> {
  const client = Client.untraced(cluster)
  const stop = new AbortController()
  const search = async (): Promise<boolean | null> => {
    const { ranges, offlinePartitions } = await rangesOf(client.admin, { topic })
    const tails = ranges
      .filter(({ start, end }) => start < end)
      .slice(0, SAMPLE.partitionsMax)
      .map((range) => ({ ...range, start: Math.max(range.start, range.end - SAMPLE.recordsMax) }))
    for await (const records of readRanges(client, topic, tails, stop.signal))
      if (records.some(({ key }) => key !== null)) return true
    return offlinePartitions.length > 0 ? null : false
  }
  return orUnknown(cluster, search()).finally(() => stop.abort())
}

/** What more partitions would do to a topic's keys. Empty if it has none. */
export async function describeGrowth(counter: RecordCounter, topic: string): Promise<string[]> {
  const [policy, hasKeys] = await Promise.all([
    fetchCleanupPolicy(counter.cluster, topic),
    fetchHasKeys(counter.cluster, topic),
  ])
  if (hasKeys === false) return []

  const amount = await describeAmount(counter, await counter.fetchPartitions([topic]))
  const moves = `${hasKeys ? 'most keys' : 'any keys'} of topic ${topic} move to other partitions, which cannot be undone`
  return [
    policy?.includes('compact')
      ? `${moves}. It is compacted and has ${amount}: a key's old value stays in its old partition for ever, and not even a tombstone deletes it. Copy it to a new topic instead`
      : `${moves}. It has ${amount}, and a key's new records may be read before its old ones`,
  ]
}

/** Throws if the cluster would refuse that count. */
export async function planGrowth(cluster: Cluster, topic: string, count: number): Promise<string[]> {
  await new Admin(cluster).createPartitions([{ topic, count }], { ...ONCE, validateOnly: true })
  return withCounter(cluster, (counter) => describeGrowth(counter, topic))
}

async function fetchEnds(cluster: Cluster, topic: string): Promise<PartitionOffset[]> {
  const ends = await new Admin(cluster).listOffsets([topic], 'latest', { includeDelayed: true })
  return ends.map(({ partition, offset }) => ({ topic, partition, offset }))
}

function notEmptiable(topic: string): Refusal {
  return new Refusal(`Topic ${topic} cannot be emptied unless its cleanup.policy includes delete.`)
}

/** `ends` are null if they are unknown. The count comes last, so that it includes every record before them. */
export function planEmptying(
  cluster: Cluster,
  topic: string,
): Promise<{ readonly ends: PartitionOffset[] | null; readonly losses: string[] }> {
  return withCounter(cluster, async (counter) => {
    if ((await fetchCleanupPolicy(counter.cluster, topic))?.includes('delete') === false)
      throw notEmptiable(topic)
    const ends = await orUnknown(cluster, fetchEnds(counter.cluster, topic))
    return { ends, losses: await describeTopicDeletion(counter, [topic]) }
  })
}

/** Deletes only the records that the plan has counted, and returns how many have arrived since. */
export async function emptyTopic(
  cluster: Cluster,
  topic: string,
  planned: readonly Omit<PartitionOffset, 'topic'>[] | null,
): Promise<number> {
  const ends = await fetchEnds(cluster, topic)
  const counted = planned?.map((end) => ({ ...end, topic })) ?? ends
  await new Admin(cluster).deleteRecords(counted).catch((error: unknown) => {
    throw error instanceof ClientError && error.code === 'POLICY_VIOLATION' ? notEmptiable(topic) : error
  })
  return sum(ends.map(({ offset }) => offset)) - sum(counted.map(({ offset }) => offset))
}

/** After the deletion, pass `inUse` to `watchForReturn`. */
export function planDeletion(
  cluster: Cluster,
  topics: readonly string[],
): Promise<{ readonly losses: string[]; readonly inUse: string[] }> {
  return withCounter(cluster, async (counter) => {
    const [losses, inUse] = await Promise.all([
      describeTopicDeletion(counter, topics),
      findLikelyToReturn(counter, topics),
    ])
    return { losses: [...losses, ...describeLikelyReturn(inUse)], inUse }
  })
}
