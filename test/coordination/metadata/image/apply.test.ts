/** The effect of each record type, invalid records, transactions, deltas and snapshots. */
import { describe, expect, it } from 'vitest'
import { apply } from '../../../../src/coordination/metadata/image/apply.ts'
import { isEmptyDelta } from '../../../../src/coordination/metadata/image/delta.ts'
import {
  configsOf,
  emptyImage,
  type MetadataImage,
  topicByName,
} from '../../../../src/coordination/metadata/image/image.ts'
import { snapshotRecords } from '../../../../src/coordination/metadata/image/snapshot.ts'
import type { MetadataRecord } from '../../../../src/coordination/metadata/record.ts'
import { applied, applyOrThrow, cluster, plain, uuid, withTopic } from '../support.ts'

const topicRecord: MetadataRecord = { type: 'TopicRecord', value: { name: 't', topicId: uuid(7) } }

function partition(partitionId: number): MetadataRecord {
  return {
    type: 'PartitionRecord',
    value: {
      partitionId,
      topicId: uuid(7),
      replicas: [1, 2],
      isr: [1, 2],
      removingReplicas: [],
      addingReplicas: [],
      leader: 1,
      leaderRecoveryState: 0,
      leaderEpoch: 3,
      partitionEpoch: 8,
      directories: [uuid(1), uuid(2)],
      eligibleLeaderReplicas: [3],
      lastKnownElr: [4],
    },
  }
}

const unchanged = {
  isr: null,
  leader: -2,
  replicas: null,
  removingReplicas: null,
  addingReplicas: null,
  leaderRecoveryState: -1,
  directories: null,
  eligibleLeaderReplicas: null,
  lastKnownElr: null,
}

function changed(value: Partial<typeof unchanged> | { isr: number[] }): MetadataRecord {
  return {
    type: 'PartitionChangeRecord',
    value: { ...unchanged, partitionId: 0, topicId: uuid(7), ...value },
  }
}

function reasonOf(image: MetadataImage, ...records: MetadataRecord[]): string | undefined {
  const outcome = apply(image, records)
  return outcome.ok ? undefined : outcome.problem.reason
}

describe('apply, topics and partitions', () => {
  it('creates, changes and deletes a topic with its configs', () => {
    const made = applyOrThrow(emptyImage, [topicRecord, partition(0), partition(1)])
    expect(made.delta.topicsCreated.map(({ name }) => name)).toEqual(['t'])
    expect(made.delta.partitionsChanged.map((change) => [change.partition, change.before])).toEqual([
      [0, undefined],
      [1, undefined],
    ])
    const set = applied(made.image, [
      {
        type: 'ConfigRecord',
        value: { resourceType: 2, resourceName: 't', name: 'retention.ms', value: '1' },
      },
    ])
    const gone = applyOrThrow(set, [{ type: 'RemoveTopicRecord', value: { topicId: uuid(7) } }])
    expect(gone.delta.topicsDeleted.map(({ partitions }) => partitions.size)).toEqual([2])
    expect(gone.delta.partitionsChanged.map((change) => [change.partition, change.after])).toEqual([
      [0, undefined],
      [1, undefined],
    ])
    expect(gone.delta.configsChanged).toEqual([{ type: 2, name: 't' }])
    expect(plain(gone.image)).toEqual(plain(emptyImage))
  })

  it('bumps the leader epoch only on a leader change, and the partition epoch always', () => {
    const image = applied(emptyImage, [topicRecord, partition(0)])
    const shrunk = applied(image, [changed({ isr: [1] })])
    expect(shrunk.topics.get(uuid(7))?.partitions.get(0)).toMatchObject({
      isr: [1],
      leader: 1,
      leaderEpoch: 3,
      partitionEpoch: 9,
      eligibleLeaderReplicas: [3],
    })
    const moved = applied(shrunk, [changed({ leader: 2 })])
    expect(moved.topics.get(uuid(7))?.partitions.get(0)).toMatchObject({
      leader: 2,
      leaderEpoch: 4,
      partitionEpoch: 10,
    })
    const again = applied(moved, [changed({ leader: 2 })])
    expect(again.topics.get(uuid(7))?.partitions.get(0)?.leaderEpoch).toBe(5)
  })

  it('clears the ELR of one topic or of all topics', () => {
    const image = applied(emptyImage, [topicRecord, partition(0)])
    for (const topicName of ['t', '']) {
      const cleared = applied(image, [{ type: 'ClearElrRecord', value: { topicName } }])
      expect(cleared.topics.get(uuid(7))?.partitions.get(0)).toMatchObject({
        eligibleLeaderReplicas: [],
        lastKnownEligibleLeaderReplicas: [],
      })
    }
    expect(reasonOf(image, { type: 'ClearElrRecord', value: { topicName: 'x' } })).toBe(
      'topic x does not exist',
    )
  })

  it('rejects inconsistent records without applying any', () => {
    const image = applied(emptyImage, [topicRecord, partition(0)])
    expect(reasonOf(image, topicRecord)).toContain('already exists')
    expect(reasonOf(image, { type: 'TopicRecord', value: { name: 't', topicId: uuid(8) } })).toBe(
      'topic t already exists',
    )
    expect(reasonOf(emptyImage, partition(0))).toContain('does not exist')
    expect(reasonOf(emptyImage, changed({}))).toContain('does not exist')
    expect(reasonOf(emptyImage, { type: 'RemoveTopicRecord', value: { topicId: uuid(7) } })).toContain(
      'does not exist',
    )
    const outcome = apply(emptyImage, [topicRecord, partition(0), topicRecord])
    expect(outcome).toMatchObject({ ok: false, problem: { index: 2, type: 'TopicRecord' } })
    expect(topicByName(emptyImage, 't')).toBeUndefined()
  })

  it('shares unchanged parts with the previous image', () => {
    const image = withTopic(withTopic(cluster(null), 'a'), 'b')
    const next = withTopic(image, 'c')
    expect(topicByName(next, 'a')).toBe(topicByName(image, 'a'))
    expect(next.brokers).toBe(image.brokers)
  })
})

describe('apply, brokers', () => {
  it('rejects a record with a different broker epoch', () => {
    const image = cluster(null)
    expect(reasonOf(image, { type: 'FenceBrokerRecord', value: { id: 1, epoch: 99n } })).toContain(
      'has epoch 1',
    )
    expect(reasonOf(image, { type: 'UnfenceBrokerRecord', value: { id: 2, epoch: 1n } })).toBe(
      'broker 2 is not registered',
    )
    expect(
      reasonOf(image, { type: 'UnregisterBrokerRecord', value: { brokerId: 1, brokerEpoch: 2n } }),
    ).toContain('has epoch 1')
  })

  it('fences, unfences and changes directories', () => {
    const image = cluster(null)
    const fenced = applyOrThrow(image, [{ type: 'FenceBrokerRecord', value: { id: 1, epoch: 1n } }])
    expect(fenced.delta.brokersChanged).toMatchObject([
      { id: 1, before: { fenced: false }, after: { fenced: true } },
    ])
    const back = applied(fenced.image, [{ type: 'UnfenceBrokerRecord', value: { id: 1, epoch: 1n } }])
    expect(back.brokers.get(1)?.fenced).toBe(false)
    const moved = applied(back, [
      {
        type: 'BrokerRegistrationChangeRecord',
        value: {
          brokerId: 1,
          brokerEpoch: 1n,
          fenced: 0,
          inControlledShutdown: 1,
          logDirs: [uuid(5)],
          cordonedLogDirs: [uuid(5)],
        },
      },
    ])
    expect(moved.brokers.get(1)).toMatchObject({
      fenced: false,
      inControlledShutdown: true,
      directories: [uuid(5)],
      cordonedDirectories: [uuid(5)],
    })
  })

  it('never lowers the next producer id', () => {
    const record = (nextProducerId: bigint): MetadataRecord => ({
      type: 'ProducerIdsRecord',
      value: { brokerId: 1, brokerEpoch: 1n, nextProducerId },
    })
    const image = applied(emptyImage, [record(1000n)])
    expect(reasonOf(image, record(999n))).toContain('is below 1000')
    expect(applyOrThrow(image, [record(2000n)]).delta.producerIdsChanged).toBe(true)
  })
})

describe('apply, configs and security', () => {
  it('adds and removes each kind of entry', () => {
    const scram = {
      name: 'u',
      mechanism: 1,
      salt: Buffer.from('s'),
      storedKey: Buffer.from('k'),
      serverKey: Buffer.from('v'),
      iterations: 4096,
    }
    const acl = {
      id: uuid(3),
      resourceType: 2,
      resourceName: 't',
      patternType: 3,
      principal: 'User:u',
      host: '*',
      operation: 3,
      permissionType: 3,
    }
    const entity = [
      { entityType: 'user', entityName: null },
      { entityType: 'client-id', entityName: 'c' },
    ]
    const token = {
      owner: 'User:u',
      requester: 'User:u',
      renewers: [],
      issueTimestamp: 1n,
      maxTimestamp: 2n,
      expirationTimestamp: 2n,
      tokenId: 'x',
    }
    const made = applyOrThrow(emptyImage, [
      { type: 'UserScramCredentialRecord', value: scram },
      { type: 'UserScramCredentialRecord', value: { ...scram, mechanism: 2 } },
      { type: 'AccessControlEntryRecord', value: acl },
      { type: 'ClientQuotaRecord', value: { entity, key: 'producer_byte_rate', value: 5, remove: false } },
      { type: 'DelegationTokenRecord', value: token },
      { type: 'ConfigRecord', value: { resourceType: 32, resourceName: 'g', name: 'a', value: 'b' } },
      { type: 'FeatureLevelRecord', value: { name: 'metadata.version', featureLevel: 30 } },
    ])
    expect(made.image.scramUsers.size).toBe(2)
    expect(made.delta).toMatchObject({
      aclsChanged: true,
      scramUsersChanged: true,
      delegationTokensChanged: true,
    })
    expect(made.delta.quotasChanged).toHaveLength(1)
    expect(configsOf(made.image, { type: 32, name: 'g' }).get('a')).toBe('b')
    const gone = applied(made.image, [
      { type: 'RemoveUserScramCredentialRecord', value: { name: 'u', mechanism: 1 } },
      { type: 'RemoveUserScramCredentialRecord', value: { name: 'u', mechanism: 2 } },
      { type: 'RemoveAccessControlEntryRecord', value: { id: uuid(3) } },
      {
        type: 'ClientQuotaRecord',
        value: { entity: entity.toReversed(), key: 'producer_byte_rate', value: 0, remove: true },
      },
      { type: 'RemoveDelegationTokenRecord', value: { tokenId: 'x' } },
      { type: 'ConfigRecord', value: { resourceType: 32, resourceName: 'g', name: 'a', value: null } },
      { type: 'FeatureLevelRecord', value: { name: 'metadata.version', featureLevel: 0 } },
    ])
    expect(plain(gone)).toEqual(plain(emptyImage))
  })

  it('omits a reverted change from the delta', () => {
    const config = (value: string | null): MetadataRecord => ({
      type: 'ConfigRecord',
      value: { resourceType: 2, resourceName: 't', name: 'a', value },
    })
    expect(isEmptyDelta(applyOrThrow(emptyImage, [config('1'), config(null)]).delta)).toBe(true)
    expect(isEmptyDelta(applyOrThrow(emptyImage, [{ type: 'NoOpRecord', value: {} }]).delta)).toBe(true)
  })
})

describe('apply, transactions (KIP-868)', () => {
  const begin: MetadataRecord = { type: 'BeginTransactionRecord', value: { name: 'x' } }
  const end: MetadataRecord = { type: 'EndTransactionRecord', value: {} }
  const abort: MetadataRecord = { type: 'AbortTransactionRecord', value: { reason: null } }

  it('applies nothing before the transaction ends, across calls', () => {
    const open = applyOrThrow(emptyImage, [begin, topicRecord])
    expect(isEmptyDelta(open.delta)).toBe(true)
    const more = applyOrThrow(open.image, [partition(0)])
    expect(topicByName(more.image, 't')).toBeUndefined()
    const done = applyOrThrow(more.image, [end])
    expect(done.delta.topicsCreated).toHaveLength(1)
    expect(topicByName(done.image, 't')?.partitions.size).toBe(1)
    expect(done.image.openTransaction).toBeNull()
  })

  it('discards an aborted transaction', () => {
    expect(plain(applied(emptyImage, [begin, topicRecord, abort]))).toEqual(plain(emptyImage))
  })

  it('rejects unmatched transaction markers', () => {
    expect(reasonOf(emptyImage, end)).toBe('no transaction is open')
    expect(reasonOf(emptyImage, abort)).toBe('no transaction is open')
    expect(reasonOf(emptyImage, begin, begin)).toBe('a transaction is already open')
    expect(reasonOf(emptyImage, begin, partition(0), end)).toContain('PartitionRecord in the transaction')
  })
})

describe('snapshotRecords', () => {
  it('rebuilds an image with every kind of entry', () => {
    let image = withTopic(withTopic(cluster('a', null), 'x.y', { configs: { 'retention.ms': '5' } }), 'z', {
      partitions: 40,
    })
    image = applied(image, [
      { type: 'ProducerIdsRecord', value: { brokerId: 1, brokerEpoch: 1n, nextProducerId: 1000n } },
      {
        type: 'ClientQuotaRecord',
        value: {
          entity: [{ entityType: 'ip', entityName: null }],
          key: 'connection_creation_rate',
          value: 5,
          remove: false,
        },
      },
      {
        type: 'RegisterControllerRecord',
        value: {
          controllerId: 1,
          incarnationId: uuid(1),
          zkMigrationReady: false,
          endPoints: [],
          features: [],
        },
      },
    ])
    const rebuilt = applied(emptyImage, [...snapshotRecords(image)])
    expect(plain(rebuilt)).toEqual(plain(image))
  })
})
