/**
 * Finds the keys that a copy still has, although the source has deleted them and purged their tombstones.
 *
 * Compaction keeps the last record of each key, unless that is a tombstone. So a key was deleted if the source has no record
 * of it, although the log still covers the offset that was copied. Records that retention has removed from the source, and
 * those that other producers have written to the copy, never count.
 */
import { crc32 } from 'node:zlib'
import type { Client, ConsumerRecord, TopicPartition } from '../../../client/index.ts'
import { partitionName } from '../../../client/internal.ts'
import type { Link } from './link.ts'
import type { OffsetMap, PageStore } from './offset-map.ts'
import type { MirroredPartition } from './partitions.ts'

/** A partition with more keys is compared in several passes, each for a share of their hashes. */
const KEYS_PER_PASS_MAX = 500_000
const POLL_TIMEOUT_MS = 500
/** About a minute. The partition is paused meanwhile, and a corrupt range may never be served. */
const IDLE_POLLS_MAX = 120

export interface Comparison {
  readonly link: Pick<Link, 'source' | 'target'>
  /** Nothing may be copied to it during the comparison. */
  readonly partition: Pick<MirroredPartition, 'source' | 'target'>
  readonly map: OffsetMap
  readonly pages: PageStore
  readonly signal: AbortSignal
  readonly keysPerPassMax?: number
}

/** The keys whose hash leaves this remainder. */
interface Share {
  readonly modulus: number
  readonly remainder: number
}

/**
 * Visits the committed records until `visit` returns false. It ends only when it has caught up with the log, because compaction
 * may meanwhile remove a record in favour of a newer one.
 */
async function scan(
  client: Client,
  partition: TopicPartition,
  signal: AbortSignal,
  visit: (record: ConsumerRecord) => boolean,
): Promise<void> {
  const [end] = await client.admin.listOffsets([partition], 'latest', { includeDelayed: true, signal })
  await using consumer = client.consumer({
    offsetReset: 'earliest',
    isolation: 'read_committed',
    includeDelayed: true,
  })
  consumer.assign([partition])
  for (let [idleCount, lastPosition] = [0, -1]; ; idleCount++) {
    for (const { records } of await consumer.poll({ timeoutMs: POLL_TIMEOUT_MS, signal }))
      if (!records.every(visit)) return
    signal.throwIfAborted()

    const { position = null, lastStableOffset = null } = consumer.progress()[0] ?? {}
    if (position !== null && position > lastPosition) [idleCount, lastPosition] = [0, position]
    if (idleCount >= IDLE_POLLS_MAX)
      throw new Error(
        `${partitionName(partition)} serves no record from offset ${Math.max(0, lastPosition)} on`,
      )
    if (position === null || lastStableOffset === null) continue
    if (position >= Math.max(lastStableOffset, end?.offset ?? 0)) return
  }
}

/** The keys that have a value in the copy and no record in the source, with their offsets in the copy. Null if the share is too large. */
async function findAbsentKeys(
  { link, partition, signal, keysPerPassMax = KEYS_PER_PASS_MAX }: Comparison,
  { modulus, remainder }: Share,
): Promise<Map<string, number> | null> {
  const offsets = new Map<string, number>()
  await scan(link.target, partition.target, signal, ({ key, value, offset }) => {
    if (key === null || crc32(key) % modulus !== remainder) return true
    if (value === null) offsets.delete(key.toString('latin1'))
    else offsets.set(key.toString('latin1'), offset)
    return offsets.size <= keysPerPassMax
  })
  if (offsets.size > keysPerPassMax) return null

  await scan(link.source, partition.source, signal, ({ key }) => {
    if (key !== null) offsets.delete(key.toString('latin1'))
    return offsets.size > 0
  })
  return offsets
}

/** Throws if the map no longer says where one of the records came from. */
async function keepDeleted(
  { link, partition, map, pages, signal }: Comparison,
  absent: [key: string, targetOffset: number][],
): Promise<Buffer[]> {
  const [start] = await link.source.admin.listOffsets([partition.source], 'earliest', { signal })
  const newestFirst = absent.toSorted((a, b) => b[1] - a[1])
  const deleted: Buffer[] = []
  let followsLostPage = false
  for await (const run of map.runs(pages)) {
    if (run === null) {
      followsLostPage = true
      continue
    }

    const [source, target, count] = run
    for (let next = newestFirst.at(-1); next && next[1] < target + count; next = newestFirst.at(-1)) {
      const [key, offset] = next
      newestFirst.pop()
      if (offset >= target && source + offset - target >= (start?.offset ?? 0))
        deleted.push(Buffer.from(key, 'latin1'))
      else if (offset < target && followsLostPage && source > (start?.offset ?? 0))
        throw new Error(
          `the source lacks the key of offset ${offset} of the copy, which is older than the offset map. If that key was deleted, write its tombstone to the copy`,
        )
    }
    followsLostPage = false
  }
  return deleted
}

export async function findMissedTombstones(comparison: Comparison): Promise<Buffer[]> {
  const absent: [string, number][] = []
  const shares: Share[] = [{ modulus: 1, remainder: 0 }]
  for (const { modulus, remainder } of shares) {
    const found = await findAbsentKeys(comparison, { modulus, remainder })
    if (found === null)
      shares.push(
        { modulus: 2 * modulus, remainder },
        { modulus: 2 * modulus, remainder: remainder + modulus },
      )
    else for (const entry of found) absent.push(entry)
  }
  return absent.length === 0 ? [] : await keepDeleted(comparison, absent)
}
