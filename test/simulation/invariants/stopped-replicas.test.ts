/** The invariants on checkpoints, snapshots and indexes after a graceful shutdown. */
import { expect, it } from 'vitest'
import { invariants } from '../../../src/simulation/invariants/index.ts'
import { segmentOn, stoppedOn, validHistory, violated } from './valid-history.ts'

it('reports a producer snapshot that does not match the log', () => {
  const lacking = validHistory()
  lacking.stoppedReplicas.push(stoppedOn(4, { snapshotBatches: stoppedOn(4).snapshotBatches.slice(0, 2) }))
  expect(invariants['checkpoints and snapshots match the log']?.(lacking)).toEqual([
    't-0 on node 4 lacks sequence 2 of producer 7 at offset 2 in its snapshot',
  ])
  const strange = validHistory()
  const cut = { producerId: 8n, lastSequence: 3, lastOffset: 2 }
  strange.stoppedReplicas.push(stoppedOn(4, { snapshotBatches: [...stoppedOn(4).snapshotBatches, cut] }))
  expect(invariants['checkpoints and snapshots match the log']?.(strange)).toEqual([
    't-0 on node 4 has sequence 3 of producer 8 at offset 2 in its snapshot but not in its log',
  ])
  const compacted = validHistory()
  compacted.stoppedReplicas.push(stoppedOn(4, { ...strange.stoppedReplicas.at(-1), isCompacted: true }))
  expect(invariants['checkpoints and snapshots match the log']?.(compacted)).toEqual([])
})

it('reports indexes with wrong entries or without the maximum timestamp', () => {
  const violationsOf = (more: Parameters<typeof segmentOn>[1]): string[] | undefined => {
    const history = validHistory()
    history.stoppedSegments.push(segmentOn(3, more))
    return invariants['indexes match their segments']?.(history)
  }
  const segment = 'segment 0 of t-0 on node 3'
  const [oldest = { timestampMs: 0, offset: 0 }, youngest = oldest] = segmentOn(3).timeEntries
  expect(violationsOf({ offsetEntries: [] })).toEqual([])
  expect(
    violationsOf({ offsetEntries: [5, 2].map((offset) => ({ offset, position: 90 * (offset - 1) })) }),
  ).toEqual([`${segment} indexes offset 5 at the wrong position 360`])
  expect(violationsOf({ timeEntries: [youngest] })).toEqual([])
  expect(violationsOf({ timeEntries: [oldest] })).toEqual([
    `${segment} indexes maximum timestamp 1000, expected 1002`,
  ])
  expect(violationsOf({ timeEntries: [oldest, youngest, { timestampMs: 1_003, offset: 5 }] })).toEqual([
    `${segment} indexes the wrong maximum timestamp 1003 at offset 5`,
  ])
  const corrupted = validHistory()
  corrupted.stoppedSegments.push(segmentOn(3, { timeEntries: [] }))
  corrupted.losses = [{ atMs: 41, node: 3, topicPartition: 't-0', brokerEpoch: 3n }]
  expect(invariants['indexes match their segments']?.(corrupted)).toHaveLength(1)
})

it('allows epochs below the log start offset to be dropped while their segment remains', () => {
  const epochs = [{ epoch: 0, startOffset: 2 }]
  const history = validHistory()
  history.stoppedReplicas.push(stoppedOn(4, { epochs, startOffset: 2 }))
  expect(violated(history)).toEqual([])
  history.stoppedReplicas.push(stoppedOn(5, { epochs, startOffset: 1 }))
  expect(violated(history)).toEqual(['checkpoints and snapshots match the log'])
})
