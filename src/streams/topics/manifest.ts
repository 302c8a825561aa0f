/**
 * The list of an application's internal topics and of what each holds, in the topic `APPLICATION-topology`.
 *
 * A changed topology is compared with it, so that state is neither left behind nor read in another layout unnoticed.
 */

import type { Client } from '../../client/index.ts'
import { RESET_ADVICE, TopologyError } from '../errors.ts'
import type { Warning } from '../runtime/events.ts'
import { STATE_FORMAT_VERSION } from '../state/state-directory.ts'
import { isInternal } from '../topology/graph.ts'
import type { Topology } from '../topology/topology.ts'
import type { StageShape } from '../watermarks/stages.ts'
import type { TopicCatalog, TopicFacts } from './catalog.ts'

export interface ManifestEntry {
  /** Of the store or the repartition topic. */
  readonly name: string
  /** Without the application's id. */
  readonly topic: string
  readonly layout: string
  /** Null until the topic has been created. Release 0.1.0 omits it. */
  readonly topicId?: string | null
  /** Set on a repartition topic that has carried the null group from its start. Releases up to 0.7.0 dropped those records. */
  readonly hasNullGroup?: true
}

export interface Manifest {
  readonly version: number
  readonly entries: readonly ManifestEntry[]
  /** By name. Release 0.1.0 omits it. */
  readonly inputs?: FirstInputs
  /** How event time passes through the application, for those that read its outputs. Releases up to 0.5.0 omit it. */
  readonly stages?: readonly StageShape[]
  /** The inputs whose keys have all been in Sluice's partitions so far. Releases up to 0.6.0 omit it. */
  readonly placed?: readonly string[]
}

/** Each input's present id, how many of its partitions existed when the application first started, and whether it has had offsets. */
export type FirstInputs = Readonly<Record<string, Pick<TopicFacts, 'id' | 'partitionCount' | 'hasOffsets'>>>

const KEY = 'manifest'
const READ_TIMEOUT_MS = 30_000

export function manifestTopicOf(applicationId: string): string {
  return `${applicationId}-topology`
}

export function manifestOf({ graph, subTopologies }: Topology): Manifest {
  const stores = subTopologies
    .flatMap(({ stores }) => stores)
    .map(({ name, layout }) => ({ name, topic: `${name}-changelog`, layout }))
  const grouped = graph.nodes.flatMap(({ sinks }) =>
    sinks.filter((sink) => sink.hasNullGroup).map(({ topic }) => topic),
  )
  const repartitions = [...graph.sources.keys()].filter(isInternal).map((name) => ({
    name: name.slice(1),
    topic: name.slice(1),
    layout: 'repartition',
    ...(grouped.includes(name) && { hasNullGroup: true as const }),
  }))
  return {
    version: STATE_FORMAT_VERSION,
    entries: [...stores, ...repartitions].sort((a, b) => (a.topic < b.topic ? -1 : 1)),
  }
}

/** A topic that `previous` lists without the null group does not gain it. */
export function continuing(previous: Manifest | null, next: Manifest): Manifest {
  const lacking =
    previous?.entries.filter(({ hasNullGroup }) => !hasNullGroup).map(({ topic }) => topic) ?? []
  const entries = next.entries.map(({ hasNullGroup, ...entry }) =>
    hasNullGroup && !lacking.includes(entry.topic) ? { ...entry, hasNullGroup } : entry,
  )
  return { ...next, entries }
}

/** Null if the topic is empty. */
export async function readManifest(client: Client, applicationId: string): Promise<Manifest | null> {
  const partition = { topic: manifestTopicOf(applicationId), partition: 0 }
  const [end] = await client.admin.listOffsets([partition], 'latest')
  if (!end?.offset) return null

  const consumer = client.consumer({ fetchMaxWaitMs: 10 })
  consumer.assign([{ ...partition, offset: end.offset - 1 }])
  const batches = await consumer.poll({ timeoutMs: READ_TIMEOUT_MS }).finally(() => consumer.close())
  const value = batches[0]?.records.at(-1)?.value
  if (!value) throw new TopologyError(`Cannot read the last record of ${partition.topic}`)

  const manifest = JSON.parse(value.toString()) as Manifest
  if (manifest.version !== STATE_FORMAT_VERSION)
    throw new TopologyError(
      `The state of ${applicationId} has format version ${manifest.version}, and this release reads ${STATE_FORMAT_VERSION}`,
    )
  return manifest
}

/** Adds the ids of the internal topics that exist, by which a later start recognizes them. */
export function identified(
  manifest: Manifest,
  applicationId: string,
  existing: TopicCatalog,
  inputs: FirstInputs,
): Manifest {
  const entries = manifest.entries.map((entry) => ({
    ...entry,
    topicId: existing.get(`${applicationId}-${entry.topic}`)?.id ?? null,
  }))
  return { ...manifest, entries, inputs }
}

/** Reports the inputs that were created again since the last start. */
export function noteInputs(
  previous: Manifest | null,
  inputs: TopicCatalog,
  warn: (warning: Warning) => void,
): FirstInputs {
  const known = new Map(Object.entries(previous?.inputs ?? {}))
  const noted = [...inputs].map(([topic, facts]) => {
    const first = known.get(topic) ?? facts
    if (first.id === facts.id) return [topic, first]
    const message = `Topic ${topic} was deleted and created again. Any records of the old one that were not committed are lost.`
    warn({ kind: 'topic-changed', topic, message })
    return [topic, { id: facts.id, partitionCount: 0 }]
  })
  return Object.fromEntries(noted)
}

export async function updateManifest(
  client: Client,
  applicationId: string,
  previous: Manifest | null,
  manifest: Manifest,
): Promise<void> {
  if (JSON.stringify(previous) === JSON.stringify(manifest)) return
  const producer = client.producer()
  await producer
    .send(manifestTopicOf(applicationId), {
      key: KEY,
      value: JSON.stringify(manifest),
      partition: 0,
    })
    .finally(() => producer.close())
}

/** Returns the topics that `next` has no use for as they are. Throws unless the user has agreed to lose them. */
export function orphanedTopics(
  previous: Manifest | null,
  next: Manifest,
  discarded: readonly string[],
): string[] {
  const layouts = new Map(next.entries.map(({ topic, layout }) => [topic, layout]))
  const orphans = (previous?.entries ?? []).filter(({ topic, layout }) => layouts.get(topic) !== layout)
  const refused = orphans.filter(({ name }) => !discarded.includes(name))
  if (refused.length === 0) return orphans.map(({ topic }) => topic)
  const changes = refused.map(({ name, topic, layout }) =>
    layouts.has(topic) ? `${name} was "${layout}" and is now "${layouts.get(topic)}"` : `${name} is gone`,
  )
  throw new TopologyError(
    `The topology would orphan state: ${changes.join('; ')}. Keep the state by giving the operator its old name, drop it with discardState: ${JSON.stringify(refused.map(({ name }) => name))}, or ${RESET_ADVICE}.`,
  )
}
