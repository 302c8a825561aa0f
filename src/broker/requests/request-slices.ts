/**
 * Splits a request with a long list into several requests with short ones, for APIs whose entries are independent.
 *
 * Entries with the same key stay in one slice, so a handler still sees every repetition that it merges or refuses.
 */
import type { Api } from '../../protocol/schema/message.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { limits } from '../../runtime/limits.ts'

type Struct = Readonly<Record<string, unknown>>

export interface Slicing {
  /** The request's list. If there are several, each version has only one of them. */
  readonly entries: readonly string[]
  /** The response's list with the results of those entries. */
  readonly results: string
  /** Without it, an entry's `partitions` may be spread over several slices too. */
  readonly keyOf?: (entry: Struct) => unknown
  /** The entries, or their partitions, in one slice. */
  readonly weightMax: number
}

function slicing(entries: string, results: string, keyOf?: Slicing['keyOf']): Slicing {
  return { entries: [entries], results, weightMax: limits.entriesPerSliceMax, ...(keyOf && { keyOf }) }
}

const itself = (entry: Struct): unknown => entry
const byName = ({ name }: Struct): unknown => name
const byTopic = ({ topic }: Struct): unknown => topic
const byGroup = ({ groupId }: Struct): unknown => groupId
const byResource = ({ resourceName }: Struct): unknown => resourceName
const byIdOrName = (entry: Struct): unknown =>
  typeof entry === 'string' ? entry : entry.topicId === ZERO_UUID ? entry.name : entry.topicId

const groupDescriptions = slicing('groupIds', 'groups', itself)
const configChanges = slicing('resources', 'responses', byResource)
const shareStates = slicing('topics', 'results')

const SLICINGS: Readonly<Record<string, Slicing>> = {
  Metadata: slicing('topics', 'topics', byIdOrName),
  ListOffsets: slicing('topics', 'topics', byName),
  OffsetForLeaderEpoch: slicing('topics', 'topics', byTopic),
  DeleteRecords: slicing('topics', 'topics', byName),
  DescribeProducers: slicing('topics', 'topics', byName),

  FindCoordinator: slicing('coordinatorKeys', 'coordinators', itself),
  OffsetFetch: slicing('groups', 'groups', byGroup),
  DescribeGroups: slicing('groups', 'groups', itself),
  DeleteGroups: slicing('groupsNames', 'results', itself),
  ConsumerGroupDescribe: groupDescriptions,
  ShareGroupDescribe: groupDescriptions,
  StreamsGroupDescribe: groupDescriptions,
  DescribeShareGroupOffsets: slicing('groups', 'groups', byGroup),
  DescribeTransactions: slicing('transactionalIds', 'transactionStates', itself),

  InitializeShareGroupState: shareStates,
  ReadShareGroupState: shareStates,
  WriteShareGroupState: shareStates,
  DeleteShareGroupState: shareStates,
  ReadShareGroupStateSummary: shareStates,

  DeleteTopics: { ...slicing('topics', 'responses', byIdOrName), entries: ['topics', 'topicNames'] },
  ElectLeaders: slicing('topicPartitions', 'replicaElectionResults', byTopic),
  AlterPartitionReassignments: slicing('topics', 'responses', byName),
  AlterConfigs: configChanges,
  IncrementalAlterConfigs: configChanges,
  // Each resource has dozens of configs.
  DescribeConfigs: {
    ...slicing('resources', 'results', byResource),
    weightMax: limits.entriesPerSliceMax / 10,
  },
}

export function slicingOf({ name }: Api): Slicing | null {
  return SLICINGS[name] ?? null
}

function partitionsOf(entry: Struct): readonly unknown[] {
  return (entry.partitions ?? []) as readonly unknown[]
}

function* pieces(entry: Struct, weightMax: number): Generator<Struct[]> {
  const partitions = partitionsOf(entry)
  if (partitions.length <= weightMax) yield [entry]
  else
    for (let start = 0; start < partitions.length; start += weightMax)
      yield [{ ...entry, partitions: partitions.slice(start, start + weightMax) }]
}

/** Returns the request itself as the only slice if its list is short. */
export function slicesOf(request: unknown, { entries: names, keyOf, weightMax }: Slicing): unknown[] {
  const whole = request as Readonly<Record<string, readonly Struct[] | null>>
  const name = names.find((candidate) => (whole[candidate]?.length ?? 0) > 0)
  if (name === undefined) return [request]
  const entries = whole[name] ?? []
  const groups =
    keyOf === undefined
      ? entries.flatMap((entry) => [...pieces(entry, weightMax)])
      : Map.groupBy(entries, keyOf).values()

  const slices: Struct[][] = []
  let weight = weightMax
  for (const group of groups) {
    if (weight >= weightMax) {
      slices.push([])
      weight = 0
    }
    for (const entry of group) {
      slices.at(-1)?.push(entry)
      weight += Math.max(1, partitionsOf(entry).length)
    }
  }
  return slices.length === 1 ? [request] : slices.map((slice) => ({ ...whole, [name]: slice }))
}
