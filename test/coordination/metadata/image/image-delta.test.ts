import { describe, expect, it } from 'vitest'
import { apply } from '../../../../src/coordination/metadata/image/apply.ts'
import { isEmptyDelta, type MetadataDelta } from '../../../../src/coordination/metadata/image/delta.ts'
import { emptyImage, type MetadataImage } from '../../../../src/coordination/metadata/image/image.ts'
import { deltaBetween } from '../../../../src/coordination/metadata/image/image-delta.ts'
import { snapshotRecords } from '../../../../src/coordination/metadata/image/snapshot.ts'
import type { MetadataRecord } from '../../../../src/coordination/metadata/record.ts'

const ID = (letter: string): string => `${letter.repeat(21)}A`

const topic = (name: string, id: string): MetadataRecord => ({
  type: 'TopicRecord',
  value: { name, topicId: id },
})

const partition = (topicId: string, partitionId: number, leader = 1): MetadataRecord => ({
  type: 'PartitionRecord',
  value: {
    partitionId,
    topicId,
    replicas: [1, 2],
    isr: [1, 2],
    removingReplicas: [],
    addingReplicas: [],
    leader,
    leaderRecoveryState: 0,
    leaderEpoch: 0,
    partitionEpoch: 0,
    directories: [ID('d'), ID('e')],
    eligibleLeaderReplicas: null,
    lastKnownElr: null,
  },
})

/** Makes the second replica the leader, and optionally changes the ISR. */
const change = (topicId: string, partitionId: number, isr: readonly number[] | null): MetadataRecord => ({
  type: 'PartitionChangeRecord',
  value: {
    partitionId,
    topicId,
    isr: isr === null ? null : [...isr],
    leader: 2,
    replicas: null,
    removingReplicas: null,
    addingReplicas: null,
    leaderRecoveryState: -1,
    directories: null,
    eligibleLeaderReplicas: null,
    lastKnownElr: null,
  },
})

const broker = (brokerId: number, brokerEpoch: bigint): MetadataRecord => ({
  type: 'RegisterBrokerRecord',
  value: {
    brokerId,
    isMigratingZkBroker: false,
    incarnationId: ID('i'),
    brokerEpoch,
    endPoints: [{ name: 'PLAINTEXT', host: 'h', port: 9092, securityProtocol: 0 }],
    features: [],
    rack: null,
    fenced: false,
    inControlledShutdown: false,
    logDirs: [],
    cordonedLogDirs: null,
  },
})

const config = (resourceName: string, value: string | null): MetadataRecord => ({
  type: 'ConfigRecord',
  value: { resourceType: 2, resourceName, name: 'retention.ms', value },
})

const feature = (name: string, featureLevel: number): MetadataRecord => ({
  type: 'FeatureLevelRecord',
  value: { name, featureLevel },
})

const producerIds = (nextProducerId: bigint): MetadataRecord => ({
  type: 'ProducerIdsRecord',
  value: { brokerId: 1, brokerEpoch: 5n, nextProducerId },
})

function appliedTo(
  image: MetadataImage,
  records: readonly MetadataRecord[],
): { image: MetadataImage; delta: MetadataDelta } {
  const result = apply(image, records)
  if (!result.ok) throw new Error(JSON.stringify(result.problem))
  return result
}

/** An equal image that shares no objects with the original. */
const rebuilt = (image: MetadataImage): MetadataImage =>
  appliedTo(emptyImage, [...snapshotRecords(image)]).image

/** Sorts the delta, so that the comparison ignores order. */
function sorted(delta: MetadataDelta): unknown {
  const byText = (a: unknown, b: unknown): number => (text(a) < text(b) ? -1 : 1)
  const text = (value: unknown): string =>
    JSON.stringify(value, (_key, inner) => (typeof inner === 'bigint' ? String(inner) : inner))
  return Object.fromEntries(
    Object.entries(delta).map(([key, part]) => [
      key,
      Array.isArray(part) ? part.map(text).sort(byText) : part,
    ]),
  )
}

const base = appliedTo(emptyImage, [
  feature('metadata.version', 30),
  broker(1, 5n),
  broker(2, 6n),
  topic('a', ID('a')),
  partition(ID('a'), 0),
  partition(ID('a'), 1),
  topic('b', ID('b')),
  partition(ID('b'), 0),
  config('a', '1'),
  config('b', '2'),
  producerIds(1_000n),
]).image

describe('the delta between two images', () => {
  it('is empty for structurally equal images', () => {
    expect(isEmptyDelta(deltaBetween(base, base))).toBe(true)
    expect(isEmptyDelta(deltaBetween(base, rebuilt(base)))).toBe(true)
    expect(isEmptyDelta(deltaBetween(emptyImage, emptyImage))).toBe(true)
  })

  it('lists everything when the first image is empty', () => {
    expect(sorted(deltaBetween(emptyImage, base))).toEqual(
      sorted(appliedTo(emptyImage, [...snapshotRecords(base)]).delta),
    )
  })

  const changes: readonly (readonly [string, readonly MetadataRecord[]])[] = [
    ['a created topic', [topic('c', ID('c')), partition(ID('c'), 0)]],
    ['a deleted topic', [{ type: 'RemoveTopicRecord', value: { topicId: ID('a') } }]],
    [
      'a recreated topic',
      [
        { type: 'RemoveTopicRecord', value: { topicId: ID('a') } },
        topic('a', ID('z')),
        partition(ID('z'), 0),
      ],
    ],
    ['an added partition', [partition(ID('b'), 1)]],
    ['a leader change', [change(ID('a'), 1, null)]],
    ['an ISR shrink', [change(ID('b'), 0, [2])]],
    ['configs', [config('a', null), config('b', '3'), config('c', '4')]],
    ['a fenced broker', [{ type: 'FenceBrokerRecord', value: { id: 1, epoch: 5n } }]],
    ['a new broker', [broker(3, 9n)]],
    ['a feature', [feature('group.version', 1)]],
    ['producer ids', [producerIds(2_000n)]],
    [
      'a quota',
      [
        {
          type: 'ClientQuotaRecord',
          value: {
            entity: [{ entityType: 'user', entityName: 'u' }],
            key: 'producer_byte_rate',
            value: 7,
            remove: false,
          },
        },
      ],
    ],
  ]

  it.each(changes)('matches the incremental delta for %s', (_what, records) => {
    const { image, delta } = appliedTo(base, records)
    expect(isEmptyDelta(delta)).toBe(false)
    expect(sorted(deltaBetween(base, image))).toEqual(sorted(delta))
    // A loaded snapshot shares no objects with the image that it replaces.
    expect(sorted(deltaBetween(base, rebuilt(image)))).toEqual(sorted(delta))
  })
})
