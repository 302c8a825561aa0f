import { describe, expect, it } from 'vitest'
import { partitionKey } from '../../../../src/common/partitions.ts'
import { backupRoles } from '../../../../src/coordination/backup/backup-roles.ts'
import { backupStatus, backupWarnings } from '../../../../src/coordination/backup/backup-status.ts'
import { hasOutdatedTier, isCutValid } from '../../../../src/coordination/backup/cut.ts'
import { pointRecords, restoredRecords } from '../../../../src/coordination/backup/point-metadata.ts'
import { staleCopy, stalenessOf } from '../../../../src/coordination/backup/stale-copies.ts'
import { groupRewinds, shareRewinds } from '../../../../src/coordination/backup/stale-positions.ts'
import { mergeOffset, PACK_BYTES, uploadOffset } from '../../../../src/coordination/backup/upload-plan.ts'
import { configResourceType } from '../../../../src/coordination/configs/definition.ts'
import { replicaTargetRecord } from '../../../../src/coordination/metadata/decide/grow-topics.ts'
import { privateResourceType } from '../../../../src/coordination/metadata/private-resources.ts'
import { AS_OF_POINT, AS_OF_UNKNOWN } from '../../../../src/protocol/stored/backup.ts'
import { fakeBroker, idOf, reportOf } from './support.ts'

it.each([
  ['follows it', [0, 10], [10, 20], ['earlier', 'current']],
  ['overlaps it', [0, 11], [10, 20], ['concurrent', 'concurrent']],
  ['is clearly outlived', [0, 21, 22, 31], [10, 20], ['current', 'side']],
  ['is outlived by only its own duration', [0, 21, 22, 30], [10, 20], ['concurrent', 'concurrent']],
  ['is outlived by only two points', [0, 20, 22, 31], [10, 20], ['concurrent', 'concurrent']],
  ['started with it', [10, 21, 22, 31], [10, 20], ['concurrent', 'concurrent']],
])('relates a backup to one that %s', (_, older, newer, roles) => {
  const points = [older, newer].flatMap((times, backupId) =>
    times.map((timeMs) => ({ backupId, timeMs, startedMs: times[0] })),
  )
  expect([...backupRoles(points).values()]).toEqual(roles)
})

describe('the status', () => {
  function statusAt(nowMs, state, leaderId = 1) {
    const { quorum, services } = fakeBroker()
    services.config.statics.set('backup.enable', 'true').set('backup.interval.ms', '10000')
    quorum.setBroker(leaderId)
    quorum.setTopic('a')
    quorum.setState(state)
    const status = backupStatus(quorum.image, services.config, nowMs)
    return { ...status, warnings: backupWarnings(quorum.image, status) }
  }

  it('is overdue after three intervals and 30 s', () => {
    const state = { newestPointMs: 5_000, pendingBytes: 1_200_000 }
    expect(statusAt(0, state).newestPointAgeMs).toBe(0)
    expect(statusAt(65_000, state).warnings).toEqual([])
    expect(statusAt(65_001, state).warnings).toEqual([
      'The newest restore point is 60 s old. About 2 MB wait to be uploaded.',
    ])
  })

  it('gives the age of a stale copy, unless a newer point exists', () => {
    const partialPoint = { timeMs: 8_000, staleCount: 1, staleAsOfMs: 2_000 }
    expect(statusAt(9_000, { partialPoint, newestPointMs: 8_000 }).problem).toContain('is 7 s old')
    expect(statusAt(9_000, { partialPoint, newestPointMs: 9_000 }).problem).toBe(null)
  })

  it('names another leader that has not started, which is overdue unless it has tried', () => {
    expect(statusAt(0, {}, 0)).toMatchObject({
      isOverdue: true,
      problem: expect.stringContaining('Broker 0'),
    })
    expect(statusAt(0, { sinceMs: 0 }, 0).isOverdue).toBe(false)
    expect(statusAt(0, {}).warnings).toEqual([])
  })

  it('counts the unfinished restores of existing topics', () => {
    const restores = [{ topicId: idOf('a') }, { topicId: idOf('deleted') }]
    expect(statusAt(0, { restores }).warnings).toEqual([expect.stringContaining('not complete: 1.')])
  })
})

it.each([
  [{}, false],
  [{ revision: 6, startOffset: 11 }, false],
  [{ revision: 4 }, true],
  [{ startOffset: 9 }, true],
  [{ generation: 2 }, true],
])('takes a tier state that differs by %j for outdated: %s', (change, isOutdated) => {
  const { quorum } = fakeBroker()
  const known = { generation: 1, revision: 5, startOffset: 10 }
  quorum.setConfig(privateResourceType.tiering, 'a', '0', JSON.stringify(known))
  const report = { topicId: 'a', partition: 0, tier: JSON.stringify({ ...known, ...change }) }
  expect(hasOutdatedTier(quorum.image, new Map([[partitionKey(report), report]]))).toBe(isOutdated)
})

it.each([
  [0, true],
  [-1, false],
])('accepts the report of a new leader only if the partition was online (leader %i)', (leader, isValid) => {
  const { quorum } = fakeBroker()
  quorum.setTopic('a', [leader])
  const before = quorum.image
  quorum.setTopic('a', [1], 1)
  expect(
    isCutValid(
      before,
      quorum.image,
      new Map([[partitionKey({ topicId: idOf('a'), partition: 0 }), { leaderEpoch: 1 }]]),
    ),
  ).toBe(isValid)
})

describe('the metadata of a point', () => {
  const { broker, topic } = configResourceType

  it.each([
    [topic, 'a', 'retention.ms', true, false],
    [topic, 'a', 'leader.replication.throttled.replicas', false, false],
    [topic, 'restoring', 'retention.ms', false, false],
    [broker, '', 'log.retention.ms', true, false],
    [broker, '1', 'log.retention.ms', false, false],
    [broker, '', 'plugin.secret', false, true],
    [privateResourceType.balancer, '', 'mark', true, false],
    [privateResourceType.tiering, 'a', '0', false, false],
  ])('has the config %i:%s %s: %s', (type, resource, name, isKept, isCredential) => {
    const { quorum } = fakeBroker()
    quorum.setTopic('restoring')
    quorum.setState({ restores: [{ topicId: idOf('restoring') }] })
    quorum.setConfig(type, resource, name, '1')
    const { records, omitsCredentials } = pointRecords(quorum.image, false)
    expect([records.some(({ value }) => value.name === name), omitsCredentials]).toEqual([
      isKept,
      isCredential,
    ])
    expect(records.filter((record) => record.type !== 'ConfigRecord')).toEqual([])
  })

  it('does not count a replica twice during a reassignment', () => {
    const { quorum } = fakeBroker()
    quorum.setTopic('a')
    const partition = quorum.image.topics.get(idOf('a')).partitions.get(0)
    Object.assign(partition, { replicas: [1, 2, 3, 4], addingReplicas: [3, 4], removingReplicas: [1] })
    expect(pointRecords(quorum.image, false).records).toContainEqual(replicaTargetRecord(idOf('a'), 3))
  })

  it.each([
    [-5_000, 1_007],
    [2_500, 1_010],
  ])('skips leader epochs and producer ids at an age of %i ms', (pointAgeMs, leaderEpoch) => {
    const { quorum } = fakeBroker()
    quorum.setTopic('a', [1], 7)
    const records = [...restoredRecords(quorum.image, { nodeId: 1, directoryId: idOf('d'), pointAgeMs })]
    expect(Object.fromEntries(records.map(({ type, value }) => [type, value]))).toMatchObject({
      RegisterBrokerRecord: { fenced: true, inControlledShutdown: false },
      PartitionRecord: { leaderEpoch, leader: -1, isr: [1] },
      ProducerIdsRecord: { nextProducerId: pointAgeMs < 0 ? 1_000_000n : 4_000_000n },
    })
  })
})

describe('a restored position', () => {
  const batchOf = (firstOffset, end) => ({ firstOffset, lastOffset: end })

  it.each([
    [10, [], []],
    [5, [batchOf(5, 9)], []],
    [11, [], [{ startOffset: 10n }]],
    [5, [batchOf(5, 10)], [{ startOffset: 5n, stateBatches: [batchOf(5n, 9n)] }]],
    [5, [batchOf(5, 7), batchOf(10, 12)], [{ stateBatches: [batchOf(5n, 7n)] }]],
  ])('of a share group stays within a stale copy (%#)', (startOffset, stateBatches, expected) => {
    const states = new Map([['key', { id: {}, startOffset, stateBatches }]])
    expect(
      Array.from(
        shareRewinds(states, () => 10, 0),
        ({ value }) => value,
      ),
    ).toMatchObject(expected)
  })

  it('of a group is rewritten only if it is beyond the copy', () => {
    const partitions = new Map(
      [10n, 11n].map((offset, index) => [
        index,
        { offset, commitTimestampMs: 0, partitionCount: 2, startOffset: -1n },
      ]),
    )
    const offsets = new Map([['group', new Map([['a', partitions]])]])
    expect([...groupRewinds({ offsets }, { topicIds: new Map() }, () => 10)]).toMatchObject([
      { key: { partition: 1 }, value: { offset: 10n } },
    ])
  })
})

it.each([
  [{ endOffset: 10 }, 5],
  [{ endOffset: 11 }, AS_OF_UNKNOWN],
  [{ endOffset: 10, isExcluded: true }, AS_OF_UNKNOWN],
])('dates a stale copy only if it has the records of the previous one, %j', (previous, asOfMs) =>
  expect(
    staleCopy({ uploaded: reportOf('a', 0, 10), previous: { ...previous, asOfMs: 5 }, tier: null }).asOfMs,
  ).toBe(asOfMs),
)

it('dates a partial point by its oldest copy', () =>
  expect(stalenessOf([7, AS_OF_POINT, 5].map((asOfMs) => ({ asOfMs })))).toEqual({
    staleCount: 2,
    staleAsOfMs: 5,
  }))

describe('an upload plan', () => {
  it.each([
    ['continues a copy that ends at a purge', {}, { purgedOffset: 100, purgeStamp: 'new' }, 100],
    ['merges from a purge on', { mergeOffset: 50 }, { purgedOffset: 50 }, 50],
    ['merges a whole log despite a purge', { mergeOffset: 10 }, { purgedOffset: 50 }, 10],
    ['allows twice the size of a compacted log and 64 KiB', { sizeBytes: 67_536 }, {}, 100],
    ['replaces a larger copy', { sizeBytes: 67_537 }, {}, 10],
  ])('%s', (_, ofCopy, ofLog, expected) => {
    const copy = {
      baseOffset: 10,
      endOffset: 100,
      mergeOffset: 100,
      leaderEpoch: 99,
      sizeBytes: 0,
      ...ofCopy,
    }
    const log = {
      logStartOffset: 10,
      boundOffset: 100,
      purgedOffset: 0,
      compacts: true,
      sizeBytes: 1_000,
      ...ofLog,
    }
    expect(uploadOffset(copy, { ...log, leaderEpochOf: (offset) => offset })).toBe(expected)
  })

  it.each([
    [63, 1, 1, 63],
    [64, 1, 1, 0],
    [7, 1, 10_000, 7],
    [8, PACK_BYTES / 8, 10_000, 0],
    [191, PACK_BYTES / 8, 1, 191],
    [192, PACK_BYTES / 8, 1, 184],
  ])(
    'merges %i extents of %i bytes among %i partitions from %i',
    (length, sizeBytes, partitionCount, expected) => {
      const extents = Array.from({ length }, (_, index) => ({
        baseOffset: index,
        endOffset: index + 1,
        sizeBytes,
      }))
      expect(mergeOffset(extents, new Set(), partitionCount)).toBe(expected)
    },
  )
})
