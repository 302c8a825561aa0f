/** Parses where to start in a partition, and looks up that offset. `consume` and `group reset` share it. */

import type { OffsetSpec, PartitionOffset, TopicPartition } from '../../client/index.ts'
import { type Cluster, listOffsets } from '../../client/internal.ts'
import { parseTime } from '../grammar/values.ts'

export type Position =
  | { readonly kind: 'offset'; readonly offset: number }
  | { readonly kind: 'earliest' | 'latest'; readonly distance: number }
  | { readonly kind: 'time'; readonly timeMs: number }

const ISO_DATE = /^\d{4}-\d\d-\d\d/

export const EARLIEST: Position = { kind: 'earliest', distance: 0 }
export const LATEST: Position = { kind: 'latest', distance: 0 }
export const POSITION_HELP = 'an offset, -N before the end, +N after the start, earliest, latest or @TIME'

export function timePosition(text: string, nowMs: number): Position {
  return { kind: 'time', timeMs: Number(parseTime(text, nowMs)) }
}

/** Accepts the words of kcat and rpk too. Returns null for any other text. */
export function parsePosition(text: string, nowMs: number): Position | null {
  if (['earliest', 'beginning', 'start', 'oldest'].includes(text)) return EARLIEST
  if (['latest', 'end', 'newest'].includes(text)) return LATEST
  if (/^s?@/.test(text)) return timePosition(text.slice(text.indexOf('@') + 1), nowMs)
  if (ISO_DATE.test(text)) return timePosition(text, nowMs)
  if (!/^[+-]?\d+$/.test(text) || !Number.isSafeInteger(Number(text))) return null
  if (/^\d/.test(text)) return { kind: 'offset', offset: Number(text) }
  return { kind: text.startsWith('+') ? 'earliest' : 'latest', distance: Number(text) }
}

/** Splits rpk's `START:END`, of which either may be empty. A time has colons too, so `@` or a word must follow it. */
export function splitRange(text: string): [start: string, end: string | undefined] {
  const isTime = /^s?@/.test(text) || ISO_DATE.test(text)
  const [, start = text, end] = (isTime ? /^(.*?):([@a-z].*|)$/ : /^(.*?):(.*)$/).exec(text) ?? []
  return end === undefined ? [start, end] : [start || 'earliest', end || undefined]
}

/** The partitions of the topics, or only those in `wanted`, which every topic must have. */
export async function fetchPartitions(
  cluster: Cluster,
  topics: readonly string[],
  wanted?: readonly number[],
): Promise<TopicPartition[]> {
  const found: TopicPartition[][] = []
  for (const topic of new Set(topics)) {
    const all = (await cluster.topic(topic)).partitions.map(({ partitionIndex }) => partitionIndex)
    const missing = wanted?.find((partition) => !all.includes(partition))
    if (missing !== undefined) throw new Error(`topic ${topic} has no partition ${missing}`)
    found.push([...new Set(wanted ?? all)].sort((a, b) => a - b).map((partition) => ({ topic, partition })))
  }
  return found.flat()
}

/** In the order of `partitions`. An offset outside a log becomes its nearest end, where a consumer would reset. */
export async function offsetsAt(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  position: Position,
  isolation: 'read_committed' | 'read_uncommitted' = 'read_uncommitted',
): Promise<PartitionOffset[]> {
  const lookUp = async (at: OffsetSpec): Promise<PartitionOffset[]> =>
    (await listOffsets(cluster, partitions, at, { isolation })).map(({ timestampMs: _, ...found }) => found)
  if (position.kind === 'time') return lookUp(position.timeMs)
  if (position.kind !== 'offset' && position.distance === 0) return lookUp(position.kind)
  const starts = await lookUp('earliest')
  const ends = await lookUp('latest')
  return starts.map((start, index) => {
    const bounds = { earliest: start.offset, latest: ends[index]?.offset ?? start.offset }
    const offset = position.kind === 'offset' ? position.offset : bounds[position.kind] + position.distance
    return { ...start, offset: Math.min(Math.max(offset, bounds.earliest), bounds.latest) }
  })
}
