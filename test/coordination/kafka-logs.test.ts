/** Loads a metadata log, a metadata snapshot and a `__consumer_offsets` log that Kafka wrote. */
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { applyRecord, applyTransactionEnd } from '../../src/coordination/groups/apply.ts'
import { type CommittedOffset, committedOffset, emptyGroups } from '../../src/coordination/groups/state.ts'
import {
  configsOf,
  emptyImage,
  type MetadataImage,
  topicByName,
} from '../../src/coordination/metadata/image/image.ts'
import { snapshotRecords } from '../../src/coordination/metadata/image/snapshot.ts'
import type { MetadataRecord } from '../../src/coordination/metadata/record.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffset,
  batchSizeBytes,
  isControl,
  isTransactional,
  producerId,
  recordCount,
} from '../../src/protocol/records/batch.ts'
import { decodeRecords } from '../../src/protocol/records/record.ts'
import { decodeGroupRecord } from '../../src/protocol/stored/groups.ts'
import { decodeMetadataRecord } from '../../src/protocol/stored/metadata.ts'
import { executeForBytes } from '../support/processes.ts'
import { applied, plain } from './metadata/support.ts'

const archive = join(import.meta.dirname, '../golden/log-dirs/whole-clean.tar.gz')

interface ReadRecord {
  readonly offset: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly isControl: boolean
  /** -1 outside transactions. */
  readonly producerId: bigint
}

/** Reads a log or snapshot from the archive. None is compressed. */
function recordsOf(file: string): ReadRecord[] {
  const bytes = executeForBytes(['tar', 'xzOf', archive, `./${file}`])
  const records: ReadRecord[] = []
  for (let position = 0; position < bytes.length; position += batchSizeBytes(bytes, position)) {
    const end = position + batchSizeBytes(bytes, position)
    const read = decodeRecords(
      bytes.subarray(position + BATCH_HEADER_BYTES, end),
      recordCount(bytes, position),
    )
    if (!read.ok) throw new Error(read.error.message)
    for (const { key, value, offsetDelta } of read.value) {
      records.push({
        offset: baseOffset(bytes, position) + offsetDelta,
        key,
        value,
        isControl: isControl(bytes, position),
        producerId: isTransactional(bytes, position) ? producerId(bytes, position) : -1n,
      })
    }
  }
  return records
}

function metadataRecords(records: readonly ReadRecord[]): MetadataRecord[] {
  return records
    .filter((record) => !record.isControl)
    .map(({ value }) => {
      const read = decodeMetadataRecord(value ?? Buffer.alloc(0))
      if (!read.ok) throw new Error(read.error.message)
      return read.value
    })
}

/** Kafka's snapshot omits the broker of the last producer id block, and orders features differently. */
function comparable(image: MetadataImage): unknown {
  let { brokers } = image
  for (const [id, broker] of brokers) {
    const features = [...broker.features].sort((a, b) => (a.name < b.name ? -1 : 1))
    brokers = brokers.with(id, { ...broker, features })
  }
  return plain({ ...image, brokers, producerIds: image.producerIds.nextProducerId })
}

describe("Kafka's metadata log", () => {
  const log = recordsOf('__cluster_metadata-0/00000000000000000000.log')

  it('loads as the original cluster', () => {
    const image = applied(emptyImage, metadataRecords(log))
    expect([...image.topicIds.keys()]).toEqual(
      expect.arrayContaining(['__consumer_offsets', '__share_group_state', 'compact', 'plain', 'txn']),
    )
    expect(image.features.get('metadata.version')).toBe(30)
    expect(topicByName(image, 'plain')?.partitions.get(0)).toMatchObject({
      replicas: [1],
      // The cluster was stopped with ELR enabled, so the ISR is empty and one replica is eligible.
      isr: [],
      eligibleLeaderReplicas: [1],
      leader: -1,
    })
    expect(configsOf(image, { type: 2, name: 'plain' }).get('segment.ms')).toBe('400')
    expect([image.acls.size, image.scramUsers.size, image.quotas.size]).toEqual([1, 1, 1])
    expect(image.producerIds.nextProducerId).toBe(2000n)
    expect(image.openTransaction).toBeNull()
  })

  it('gives the same image as its snapshot', () => {
    const before = metadataRecords(log.filter(({ offset }) => offset < 97))
    const snapshot = recordsOf('__cluster_metadata-0/00000000000000000097-0000000001.checkpoint')
    const rebuilt = applied(emptyImage, metadataRecords(snapshot))
    expect(comparable(rebuilt)).toEqual(comparable(applied(emptyImage, before)))
    const ours = applied(emptyImage, [...snapshotRecords(rebuilt)])
    expect(plain(ours)).toEqual(plain(rebuilt))
  })
})

describe("Kafka's __consumer_offsets log", () => {
  it('loads the classic and consumer groups with their offsets, and reports share groups', () => {
    let state = emptyGroups
    let inTransaction: CommittedOffset | undefined
    for (const record of recordsOf('__consumer_offsets-0/00000000000000000000.log')) {
      if (record.isControl) {
        const committed = record.key?.readInt16BE(2) === 1
        state = applyTransactionEnd(state, record.producerId, committed)
        inTransaction ??= committedOffset(state, 'tx-group', 'plain', 0)
        continue
      }
      const read = decodeGroupRecord(record.key ?? Buffer.alloc(0), record.value)
      if (!read.ok) throw new Error(read.error.message)
      const position = { offset: BigInt(record.offset), producerId: record.producerId }
      state = applyRecord(state, read.value, position)
    }
    expect(state.groups.get('classic')).toMatchObject({
      phase: 'Empty',
      generation: 3,
      protocolType: 'consumer',
      protocolName: null,
      leaderId: null,
    })
    expect(state.shareGroups.get('sharing')?.initialized.size).toBe(1)
    expect(state.consumerGroups.get('modern')?.epoch).toBeGreaterThan(1)
    expect(committedOffset(state, 'modern', 'plain', 0)).toMatchObject({ offset: 120n, leaderEpoch: 0 })
    expect(inTransaction).toMatchObject({ offset: 30n, metadata: 'in a transaction' })
    // The group was deleted afterwards.
    expect([state.offsets.has('tx-group'), state.groups.has('tx-group')]).toEqual([false, false])
    expect(state.transactions.size).toBe(0)
  })
})
