/** A confirmed DeleteRecords applies to the broker incarnations that the leader waited for. */
import { describe, expect, it } from 'vitest'
import type { History } from '../../../src/simulation/history.ts'
import { deletedRecordsStayDeleted } from '../../../src/simulation/invariants/storage/deleted-records-stay-deleted.ts'
import { changed, deletionAt, firstImage, logOf, read, validHistory } from './valid-history.ts'

const BEGINS_AT_ZERO = ['t-0, deleted below offset 1, had log start offset 0 at 202 ms']

/** Node 1 deleted the first record, and a client later sees the old log start offset. */
function historyWithStaleStart(): History {
  const history = validHistory()
  history.deletions.push(deletionAt(100))
  history.startReads.push({
    topic: 't',
    partition: 0,
    startOffset: 0,
    leader: 1,
    invokedMs: 201,
    endedMs: 202,
  })
  history.finalLogs.splice(0, 1, { ...logOf(['w:0', 'w:1', 'w:2']), startOffset: 1 })
  return history
}

/** Fences or unfences node 3 in the metadata. */
function fence(history: History, seenMs: number, fenced: 1 | -1) {
  const last = history.metadataStates.at(-1)
  const image = changed(last?.image ?? firstImage, {
    type: 'BrokerRegistrationChangeRecord',
    value: {
      brokerId: 3,
      brokerEpoch: 3n,
      fenced,
      inControlledShutdown: 0,
      logDirs: [],
      cordonedLogDirs: null,
    },
  })
  const endOffset = (last?.endOffset ?? 0) + 1
  history.metadataStates = [...history.metadataStates, { endOffset, epoch: 1, seenMs, image }]
  return image
}

describe('deleted records stay deleted', () => {
  it('reports a deleted record in ListOffsets, a fetch or the final log', () => {
    const history = historyWithStaleStart()
    expect(deletedRecordsStayDeleted(history)).toEqual(BEGINS_AT_ZERO)
    history.startReads.splice(0)
    expect(deletedRecordsStayDeleted(history)).toEqual([])
    history.reads.push({ ...read(0, 'w:0', 's'), atMs: 6_000 })
    expect(deletedRecordsStayDeleted(history)).toHaveLength(1)
    history.finalLogs.splice(0, 1, logOf(['w:0', 'w:1', 'w:2']))
    expect(deletedRecordsStayDeleted(history)).toHaveLength(2)
  })

  it('applies after a broker restart', () => {
    const history = historyWithStaleStart()
    const last = history.metadataStates.at(-1)
    const brokers = last.image.brokers.with(1, { ...last.image.brokers.get(1), epoch: 9n })
    history.metadataStates.push({ ...last, endOffset: 3, seenMs: 150, image: { ...last.image, brokers } })
    expect(deletedRecordsStayDeleted(history)).toEqual(BEGINS_AT_ZERO)
    history.finalLogs.splice(0, 1, logOf(['w:0', 'w:1', 'w:2']))
    expect(deletedRecordsStayDeleted(history)).toHaveLength(2)
  })

  it.each([
    [1, 150, []],
    [2, 150, BEGINS_AT_ZERO],
    [1, 50, BEGINS_AT_ZERO],
    [1, 250, BEGINS_AT_ZERO],
  ])('exempts only an older copy that predates the deletion: node %i at %i ms', (node, atMs, violations) => {
    const history = historyWithStaleStart()
    history.deletions.splice(0, 1, { ...deletionAt(100), invokedMs: 96 })
    history.losses = [{ node, atMs, topicPartition: 't-0', brokerEpoch: 1n }]
    expect(deletedRecordsStayDeleted(history)).toEqual(violations)
  })

  it('does not apply if the leader still saw a broker as fenced', () => {
    const history = historyWithStaleStart()
    const { brokers } = fence(history, 50, 1)
    fence(history, 60, -1)
    history.brokerViews.push({ node: 2, atMs: 55, brokers })
    expect(deletedRecordsStayDeleted(history)).toEqual(BEGINS_AT_ZERO)
    history.brokerViews.push({ node: 1, atMs: 55, brokers })
    expect(deletedRecordsStayDeleted(history)).toEqual([])
  })

  it('applies if the leader saw the unfencing before the request', () => {
    const history = historyWithStaleStart()
    history.brokerViews.push({ node: 1, atMs: 55, brokers: fence(history, 50, 1).brokers })
    const { brokers } = fence(history, 60, -1)
    history.brokerViews.push({ node: 1, atMs: 95, brokers })
    expect(deletedRecordsStayDeleted(history)).toEqual([])
    history.deletions.splice(0, 1, { ...deletionAt(100), invokedMs: 96 })
    expect(deletedRecordsStayDeleted(history)).toEqual(BEGINS_AT_ZERO)
  })

  it('does not apply if the leader had not seen the current epoch of a broker', () => {
    const history = historyWithStaleStart()
    const { brokers } = firstImage
    const now = brokers.get(3)
    if (now === undefined) throw new Error('there is no broker 3')
    history.brokerViews.push({ node: 1, atMs: 2, brokers: brokers.with(3, { ...now, epoch: 2n }) })
    expect(deletedRecordsStayDeleted(history)).toEqual([])
  })

  it('does not apply to a stale leader that is no replica any more', () => {
    const history = historyWithStaleStart()
    history.startReads.push({ ...history.startReads.pop(), leader: 4 })
    expect(deletedRecordsStayDeleted(history)).toEqual([])
  })

  it('applies to a broker that is fenced later', () => {
    const history = historyWithStaleStart()
    fence(history, 150, 1)
    expect(deletedRecordsStayDeleted(history)).toEqual(BEGINS_AT_ZERO)
  })
})
