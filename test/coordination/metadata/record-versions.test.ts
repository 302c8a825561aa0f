/** Metadata records are written in the versions of the finalized metadata.version. */
import { expect, it } from 'vitest'
import { decideFenceBroker } from '../../../src/coordination/metadata/decide/fence-broker.ts'
import { emptyImage, type MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import { snapshotRecords } from '../../../src/coordination/metadata/image/snapshot.ts'
import type { MetadataRecord } from '../../../src/coordination/metadata/record.ts'
import { asStored, encodeAtLevel } from '../../../src/coordination/metadata/record-versions.ts'
import { decodeMetadataRecord } from '../../../src/protocol/stored/metadata.ts'
import { applied, cluster, node, uuid, withoutEligible, withTopic } from './support.ts'

const newest = withTopic(cluster(null, null, null), 'orders', { assignments: [[1, 2, 3]] })

function atLevel(image: MetadataImage, featureLevel: number): MetadataImage {
  return applied(image, [{ type: 'FeatureLevelRecord', value: { name: 'metadata.version', featureLevel } }])
}

function decoded(bytes: Buffer): MetadataRecord {
  const record = decodeMetadataRecord(bytes)
  if (!record.ok) throw new Error(record.error.message)
  return record.value
}

/** A snapshot, and the records that fence a partition leader. */
function recordsOf(image: MetadataImage): MetadataRecord[] {
  return [
    ...snapshotRecords(image),
    ...decideFenceBroker(image, { brokerId: 1, brokerEpoch: 1n }, node).records,
  ]
}

function versionsOf(image: MetadataImage): Record<string, number | undefined> {
  return Object.fromEntries(
    recordsOf(image).map((record) => [record.type, encodeAtLevel(record, image.features)[2]]),
  )
}

// The versions that Kafka writes at both sides of each level that changes one.
it.each([
  [7, 1, 0],
  [8, 2, 0],
  [16, 2, 0],
  [17, 3, 1],
  [22, 3, 1],
  [23, 3, 2],
  [29, 3, 2],
  [30, 4, 2],
])('level %i writes brokers in version %i and partitions in version %i', (level, broker, partition) => {
  const image = atLevel(withoutEligible(newest), level)
  expect(versionsOf(image)).toMatchObject({
    RegisterBrokerRecord: broker,
    PartitionRecord: partition,
    PartitionChangeRecord: partition,
  })
  const records = recordsOf(image)
  const onController = applied(
    emptyImage,
    records.map((record) => asStored(record, image.features)),
  )
  const onFollower = applied(
    emptyImage,
    records.map((record) => decoded(encodeAtLevel(record, image.features))),
  )
  expect([...snapshotRecords(onFollower)]).toEqual([...snapshotRecords(onController)])
  expect(onFollower.brokers.get(1)?.directories).toEqual([uuid(1001)])
})

it('keeps eligible leaders that were enabled at a lower level', () => {
  expect(versionsOf(atLevel(newest, 20))).toMatchObject({ PartitionRecord: 2, PartitionChangeRecord: 2 })
})
