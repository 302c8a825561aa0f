import { describe, expect, it, vi } from 'vitest'
import { StepServer } from '../../../../src/broker/backup/step-server.ts'
import { advanceRestores, beginRestore } from '../../../../src/broker/backup/topic-restores.ts'
import { BackupError } from '../../../../src/broker/object-store/errors.ts'
import { UNDECIDED } from '../../../../src/common/reports/restore-losses.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { stepAction } from '../../../../src/protocol/extensions/backup.ts'
import { lastOffset } from '../../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../../src/protocol/records/builder.ts'
import { batchesIn } from '../../../../src/storage/backup/extent-reader.ts'
import { importedProducerId } from '../../../../src/storage/backup/log-filling.ts'
import { fakeBroker, idOf, lead, OUTAGE, reportOf } from './support.ts'

const TOPIC_ID = idOf('new')
const RESTORE = {
  topicId: TOPIC_ID,
  sourceTopicId: idOf('a'),
  partitionCount: 1,
  sizeBytes: 100,
  failure: null,
}

describe('the start of a restore', () => {
  const lossOf = (fromOffset, toOffset, cause = 'missing') => ({ partition: 0, fromOffset, toOffset, cause })
  const accepting = (...acceptedLosses) => ({ acceptsLoss: true, acceptedLosses })
  const withRanges = (count) => [{ givenUp: Array(count).fill([0, 0, 1]) }]

  async function begin({ name = 'a', pointId = 'point', isExcluded = false, restores = [], ...request }) {
    const env = await lead()
    env.upload('a', 0, 10)
    await env.writePoint('point')
    await env.term.commit({ restores })
    const opened = {
      point: { id: pointId, backupId: env.ledger.backupId },
      manifest: { partitions: [{ ...env.ledger.copies[0], isExcluded }] },
      image: env.quorum.image,
    }
    await beginRestore(
      env,
      opened,
      { id: idOf('a'), name, partitions: new Map() },
      { newName: 'new', configs: [], ...request },
    )
    return env
  }

  it.each([
    ['internal topic', { name: '__consumer_offsets' }],
    ['internal topic', { newName: '__consumer_offsets' }],
    ['backup.exclude.topics', { isExcluded: true }],
    ['has just expired', { pointId: 'old' }],
    ['At most 16', { restores: Array(16).fill({}) }],
    ['has no offset', accepting(lossOf(-1, 5))],
    ['has no offset', accepting(lossOf(5, 5))],
    ['has no offset', accepting(lossOf(5, 11))],
    ['has no offset', accepting(lossOf(0.5, 5))],
    ['at most 500 ranges', { ...accepting(lossOf(0, 1)), restores: withRanges(500) }],
  ])('is refused with "%s" (%#)', (message, facts) => expect(begin(facts)).rejects.toThrow(message))

  it('does not give up archived records', () =>
    expect(begin(accepting(lossOf(0, 5, 'archived')))).rejects.toMatchObject({
      code: errorCode.CORRUPT_MESSAGE,
    }))

  it('records the unreadable offsets as merged ranges, and logs every loss', async () => {
    const losses = accepting(lossOf(0, 3), lossOf(3, 5), lossOf(8, 10, UNDECIDED))
    const { quorum, log } = await begin({ ...losses, restores: withRanges(499) })
    expect(quorum.state.restores[1]).toMatchObject({ givenUp: [[0, 0, 5]], sizeBytes: 100 })
    expect(log.warn).toHaveBeenCalledTimes(3)
  })
})

describe('a step of a restore', () => {
  const reporting =
    (...states) =>
    async (_, take) =>
      take({ partitions: states.map((isDone) => ({ partition: 0, isDone })), pendingBytes: 30 })
  const corrupt = new BackupError(errorCode.CORRUPT_MESSAGE, 'Corrupt')

  it.each([
    ['completes it', reporting(true), [], true],
    ['records its progress', reporting(false), [{ ...RESTORE, restoredBytes: 70 }], true],
    ['waits for a partition without a leader', reporting(), [RESTORE], false],
    ['waits for the end of an outage', () => Promise.reject(OUTAGE), [RESTORE], false],
    ['fails it on corruption', () => Promise.reject(corrupt), [{ ...RESTORE, failure: 'Corrupt' }], true],
  ])(
    '%s, passes over a failed restore, and cancels that of a deleted topic',
    async (_, sendEach, after, isBusy) => {
      const env = await lead()
      const failed = { topicId: idOf('failed'), failure: 'Lost' }
      for (const name of ['new', 'failed']) env.quorum.setTopic(name)
      await env.term.commit({ restores: [{ ...RESTORE, topicId: idOf('deleted') }, failed, RESTORE] })
      expect(await advanceRestores(env, { sendEach })).toBe(isBusy)
      expect(env.quorum.state.restores).toEqual([failed, ...after])
    },
  )
})

describe('an import', () => {
  const EXTENT_BYTES = 32 * 1024 * 1024

  function fakePartition(batches) {
    const log = {
      logEndOffset: 0,
      openTransactions: () => [],
      append(run, { released }) {
        batches.push(...batchesIn(run))
        log.logEndOffset = lastOffset(batches.at(-1), 0) + 1
        released()
        return { ok: true, lastOffset: log.logEndOffset - 1 }
      },
    }
    return {
      log,
      leaderEpoch: 7,
      acksAllError: 0,
      records: { deleteRecordsBefore: vi.fn() },
      leaderError: () => 0,
      lowWatermark: () => 1,
      whenCommitted: ({ settle }) => settle(0),
    }
  }

  /** The copy has the offsets 1 to 3, each in an extent that takes half of a request. */
  function open(ofPartition = {}, ofCopy = {}) {
    const env = fakeBroker()
    const batches = []
    const partition = { ...fakePartition(batches), ...ofPartition }
    env.services.partitions = { byTopicId: () => partition }
    env.quorum.setState({ restores: [RESTORE] })

    const extents = [1, 2, 3].map((offset) => ({
      baseOffset: offset,
      endOffset: offset + 1,
      sizeBytes: EXTENT_BYTES,
    }))
    env.store.readManifest.mockResolvedValue({
      partitions: [{ ...reportOf('a', 1, 4), startOffset: 1, extents, ...ofCopy }],
    })
    env.store.readExtent = vi.fn(async (_, { baseOffset }) => {
      const producer = baseOffset === 2 && { producerId: 5n, producerEpoch: 0, baseSequence: 0 }
      return [buildBatch([{ key: null, value: null, timestampMs: 1 }], { baseOffset, ...producer })]
    })
    const server = new StepServer(env.services, env.store, { counter() {}, histogram() {} })
    return {
      ...env,
      batches,
      partition,
      step: (topicId = TOPIC_ID) => server.execute({ action: stepAction.import, topicId }),
    }
  }

  it('copies 64 MiB per request, each extent once, and detaches the original producers', async () => {
    const { step, store, batches, partition } = open()
    expect(await step()).toMatchObject({
      partitions: [{ endOffset: 3, isDone: false }],
      pendingBytes: EXTENT_BYTES,
    })
    expect(await step()).toMatchObject({ partitions: [{ endOffset: 4, isDone: true }], pendingBytes: 0 })
    expect(store.readManifest).toHaveBeenCalledOnce()
    expect(store.readExtent).toHaveBeenCalledTimes(3)
    expect(partition.records.deleteRecordsBefore).toHaveBeenCalledWith(1)
    const producer = { producerId: importedProducerId(5n), producerEpoch: 0, baseSequence: 0 }
    expect(batches[2]).toEqual(
      buildBatch([{ key: null, value: null, timestampMs: 1 }], {
        baseOffset: 2,
        leaderEpoch: 7,
        ...producer,
      }),
    )
  })

  it('brings an empty partition to its end offset, and waits for the log start of the replicas', async () => {
    const { step } = open({}, { startOffset: 4, extents: [] })
    expect((await step()).partitions).toMatchObject([{ endOffset: 4, isDone: false }])
  })

  it('ignores an unknown topic, a request beside a running one, and a partition that is not ready', async () => {
    const { step } = open()
    const results = await Promise.all([
      step('unknown'),
      step(),
      step(),
      open({ isHighWatermarkBehind: true }).step(),
    ])
    expect(results.map(({ partitions }) => partitions.length)).toEqual([0, 1, 0, 0])
  })

  it.each([
    ['refuses writes: NOT_ENOUGH_REPLICAS', { acksAllError: errorCode.NOT_ENOUGH_REPLICAS }],
    ['refuses writes: FENCED', { leaderError: (epoch) => (epoch === 7 ? errorCode.FENCED_LEADER_EPOCH : 0) }],
    ['cannot commit', { whenCommitted: ({ settle }) => settle(errorCode.NOT_LEADER_OR_FOLLOWER) }],
  ])('is interrupted if the partition %s', (message, fault) =>
    expect(open(fault).step()).rejects.toThrow(message),
  )
})
