/** One broker with one tiered partition. Its store and controller respond at once, and its log is a stub. */
import { vi } from 'vitest'
import { Committer } from '../../../../src/broker/tiering/committer.ts'
import { Owner } from '../../../../src/broker/tiering/owner.ts'
import { TIERING_FEATURE } from '../../../../src/coordination/metadata/features.ts'
import { apply } from '../../../../src/coordination/metadata/image/apply.ts'
import { emptyImage } from '../../../../src/coordination/metadata/image/image.ts'
import {
  bucketEntry,
  deletionRecord,
  entryRecord,
} from '../../../../src/coordination/object-store/bucket-state.ts'
import {
  emptyTier,
  tierStateOf,
  tierStateRecord,
  withManifest,
} from '../../../../src/coordination/tiering/tier-state.ts'
import { decideUpdateTiers, ownerRecords } from '../../../../src/coordination/tiering/update-tiers.ts'
import { buildBatch } from '../../../../src/protocol/records/builder.ts'
import { tierKeys } from '../../../../src/protocol/stored/tier.ts'
import { SeededRandom } from '../../../../src/runtime/seeded-random.ts'
import { ObjectDraft } from '../../../../src/storage/object-store/object-draft.ts'
import { isPlaceholder } from '../../../../src/storage/tiering/manifest-rebuild.ts'
import { SegmentBuilder } from '../../../../src/storage/tiering/segment-builder.ts'
import { manualClock } from '../../../support/manual-clock.ts'
import { instantStore } from '../../object-store/support/scratch.ts'

export const idOf = (name) => `${String(name).padStart(21, '_')}A`
export const TOPIC_ID = idOf('topic')
export const OWNER_ID = idOf('owner')
export const CONFLICT = { kind: 'unknown-history', key: 'earlier' }
export const keyOf = tierKeys.segment
export const directoryAt = (generation, ownerId = OWNER_ID) =>
  tierKeys.directory(ownerId, TOPIC_ID, 0, generation)
export const offsetsOf = (segments) =>
  segments.map((one) => `${one.baseOffset}-${one.endOffset}${isPlaceholder(one) ? '?' : ''}`).join(' ')

/** Each batch has one record, whose timestamp is its offset. */
const batchAt = (baseOffset, value = 'a') =>
  buildBatch([{ key: null, value: Buffer.from(value), timestampMs: baseOffset }], { baseOffset })
export const BATCH_BYTES = batchAt(0).length

/** It rolls every ten offsets, and its retention runs at the time 100. */
function logOf(logStartOffset, logEndOffset) {
  const log = {
    logStartOffset,
    logEndOffset,
    writtenOffset: logEndOffset,
    highWatermark: logEndOffset,
    lastStableOffset: logEndOffset,
    sizeBytes: 0,
    purgeMark: {},
    arrivals: { timeOf: () => 0 },
    config: {
      tiering: { copies: true },
      deletes: true,
      retentionMs: -1,
      retentionBytes: -1,
      segmentBytes: 100,
    },
    leaderEpochOf: () => 0,
    openTransactions: () => [],
    abortedRanges: () => [],
    segmentAt(offset) {
      const baseOffset = offset - (offset % 10)
      const nextOffset = Math.min(baseOffset + 10, logEndOffset)
      return {
        baseOffset,
        nextOffset,
        sizeBytes: (nextOffset - baseOffset) * BATCH_BYTES,
        maxTimestampMs: nextOffset - 1,
        arrivedMs: 0,
      }
    },
    retentionInput() {
      const segments = []
      for (let offset = logStartOffset; offset <= logEndOffset; offset += 10)
        segments.push(log.segmentAt(offset))
      return { nowMs: 100, config: log.config, highWatermark: log.highWatermark, segments }
    },
    read: (offset, _, done) =>
      done({
        ok: true,
        buffers: [batchAt(offset)],
        sizeBytes: BATCH_BYTES,
        nextOffset: offset + 1,
        release() {},
      }),
  }
  return log
}

function metadata() {
  const features = [
    { name: TIERING_FEATURE.name, minSupportedVersion: 0, maxSupportedVersion: TIERING_FEATURE.max },
  ]
  const partitions = new Map([[0, { leader: 1, leaderEpoch: 3, isr: [], replicas: [] }]])
  const topics = new Map([[TOPIC_ID, { id: TOPIC_ID, name: 'orders', partitions }]])
  const brokers = new Map([[1, { id: 1, fenced: false, features }]])
  const quorum = { image: { ...emptyImage, topics, brokers }, appliedOffset: 0 }
  const commit = (...records) => {
    quorum.image = apply(quorum.image, records).image
  }

  const call = vi.fn(async (_command, _version, request) => {
    if ('changes' in request) {
      const { records, reply } = decideUpdateTiers(quorum.image, request, { otherVoters: () => [] }, 7)
      commit(...records)
      return reply
    }
    for (const { name, value } of request.entries) commit(entryRecord(name, value))
    for (const { name, revision } of request.deletions) commit(deletionRecord(name, revision))
    if (request.ownerId !== null) commit(...ownerRecords(request.ownerId))
    return { errorCode: 0 }
  })
  return {
    topics,
    brokers,
    quorum,
    commit,
    call,
    requests: () => call.mock.calls.map(([, , request]) => request),
    state: () => tierStateOf(quorum.image, TOPIC_ID, 0),
    setState: (state) => commit(tierStateRecord(TOPIC_ID, 0, state)),
    setOwner: (ownerId) => commit(...ownerRecords(ownerId)),
    entry: (name) => bucketEntry(quorum.image, name),
    setEntry: (name, value) => commit(entryRecord(name, JSON.stringify(value))),
    recordDeletion: (generation, revision) => commit(deletionRecord(`${TOPIC_ID}/0/${generation}`, revision)),
  }
}

function bucket() {
  const { store, memory, borrowed } = instantStore()
  let count = 0

  /** Each batch is a block. */
  async function putSegment(
    baseOffset,
    endOffset,
    { revision = 1, directory = directoryAt(7), value = 'a', aborts = [] } = {},
  ) {
    const draft = new ObjectDraft(store)
    const builder = new SegmentBuilder({ directory, revision, id: idOf(count++), baseOffset }, draft)
    for (let offset = baseOffset; offset < endOffset; offset++)
      builder.add({
        content: batchAt(offset, value),
        endOffset: offset + 1,
        maxTimestampMs: offset,
        leaderEpoch: 0,
      })
    const segment = builder.finish(aborts, 0)
    await draft.upload(keyOf(segment))
    return segment
  }

  /** Takes segments, or offsets such as '0-10 10-20'. */
  async function putSegments(all, options = {}) {
    if (typeof all !== 'string') return all
    return await Promise.all(
      [...all.matchAll(/(\d+)-(\d+)/g)].map(([, from, to]) => putSegment(Number(from), Number(to), options)),
    )
  }

  /** Returns the state that its commit would yield. */
  async function putManifest(all, { revision = 1, directory = directoryAt(7), value = 'a' } = {}) {
    const segments = await putSegments(all, { revision, directory, value })
    const key = tierKeys.manifest(directory, revision, idOf(count++))
    await store.writeManifest(key, segments)
    return withManifest({ ...emptyTier(segments[0].baseOffset), generation: 7 }, revision, key, segments)
  }

  const segmentsOf = async (key) => (key === null ? [] : await store.readManifest(key))
  return {
    store,
    borrowed,
    objects: memory.objects,
    putSegment,
    putSegments,
    putManifest,
    segmentsOf,
    layoutOf: async ({ manifestKey }) => offsetsOf(await segmentsOf(manifestKey)),
    corrupt: (key) => store.objects.put(key, Buffer.alloc(40)),
  }
}

/** The partition has an empty state of generation 7. */
export async function brokerWith(logStartOffset = 0, logEndOffset = 0) {
  const parts = { ...metadata(), ...bucket() }
  const { store, quorum, call } = parts
  const clock = manualClock()
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const log = logOf(logStartOffset, logEndOffset)
  const partition = {
    topic: 'orders',
    topicId: TOPIC_ID,
    index: 0,
    leaderEpoch: 3,
    isElected: true,
    isLeader: true,
    log,
    leaderError: () => 0,
    records: {
      requestedStartOffset: 0,
      get state() {
        return parts.state()
      },
    },
  }
  const services = {
    quorum,
    controller: { call },
    config: { nodeId: 1 },
    partitions: { all: () => [partition] },
    settings: { number: (name) => (name.endsWith('.ms') ? 1_000 : Infinity), logConfig: () => log.config },
    world: { clock, calendar: clock, random: new SeededRandom(1), log: logger },
  }

  const committer = new Committer(services)
  const owner = new Owner(services, store, committer)
  const uncounted = { count: (_, request) => request }
  const env = {
    services,
    store,
    committer,
    owner,
    reader: { fetchManifest: vi.fn(parts.segmentsOf), onManifestWritten: vi.fn() },
    metrics: { copies: uncounted, deletes: uncounted },
    copyPacer: { wait() {} },
    // A backlog turns off the pacing of uploads.
    uploadSlots: { acquire: (granted) => granted(), release() {}, hasWaiters: true },
  }
  parts.setOwner(OWNER_ID)
  parts.setState({ ...emptyTier(0), generation: 7 })
  await store.writeMarker(OWNER_ID)
  return { ...parts, clock, logger, log, partition, services, committer, owner, env }
}
