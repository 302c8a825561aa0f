/** Shows that every invariant can fail, where possible with a history that violates no other. */

import { describe, expect, it } from 'vitest'
import { corruptionInvariants } from '../../../src/simulation/invariants/corruption.ts'
import { invariants } from '../../../src/simulation/invariants/index.ts'
import { kafkajsGroupInvariants } from '../../../src/simulation/invariants/kafkajs-groups.ts'
import { kafkajsTransactionInvariants } from '../../../src/simulation/invariants/kafkajs-transactions.ts'
import { shareInvariants } from '../../../src/simulation/invariants/share.ts'
import { transactionInvariants } from '../../../src/simulation/invariants/transactions.ts'
import { breaks } from './breaks.ts'
import {
  batch,
  changed,
  deletionAt,
  firstImage,
  logOf,
  observationOf,
  partitionChange,
  proposalOf,
  read,
  sent,
  validHistory,
  violated,
} from './valid-history.ts'

describe('invariants', () => {
  it('hold for a valid history', () => {
    expect(violated(validHistory())).toEqual([])
  })

  it.each(breaks)('%s', (name, spoil) => {
    const history = validHistory()
    spoil(history)
    expect(violated(history)).toEqual([name])
  })

  it('are all shown to fail', () => {
    // The other files of this folder cover the rest.
    expect(
      [
        ...breaks.map(([name]) => name),
        ...Object.keys({
          ...transactionInvariants,
          ...kafkajsTransactionInvariants,
          ...kafkajsGroupInvariants,
          ...shareInvariants,
          ...corruptionInvariants,
        }),
      ].sort(),
    ).toEqual(Object.keys(invariants).sort())
  })

  it('report a fetched offset that was never committed', () => {
    const history = validHistory()
    history.offsetReads.push({ group: 'g', offset: 7, invokedMs: 9 })
    expect(violated(history)).toEqual(['committed offsets are durable'])
  })

  it('report a read beyond the high watermark, and OFFSET_OUT_OF_RANGE', () => {
    const beyond = validHistory()
    beyond.reads.push({ ...read(2, 'w:2'), highWatermark: 2 })
    expect(violated(beyond)).toEqual(['high watermarks are monotonic'])
    const behind = validHistory()
    behind.endReads.length = 0
    behind.endReads.push({ topic: 't', partition: 0, endOffset: 2, invokedMs: 28, endedMs: 29 })
    expect(violated(behind)).toEqual([])
    behind.endReads.push({ topic: 't', partition: 0, endOffset: 2, invokedMs: 11_001, endedMs: 11_002 })
    expect(violated(behind)).toEqual(['high watermarks are monotonic'])
    const away = validHistory()
    away.lostPositions.push({ reader: 'r', message: 'offset 1 is out of range' })
    expect(violated(away)).toEqual(['high watermarks are monotonic'])
  })

  it('report an ISR member with a different record', () => {
    const history = validHistory()
    history.observations.splice(1, 0, observationOf(30, [batch(0, 2), { ...batch(2), checksum: 1 }]))
    expect(violated(history)).toEqual(['ISR members have all committed records'])
  })

  it('report a retrying producer that fails after recovery', () => {
    const history = validHistory()
    const error = { code: 'TIMED_OUT', isRetriable: true }
    history.sends.push(sent(['w:3'], { outcome: 'unknown', baseOffset: -1, endedMs: 30_500, error }))
    expect(violated(history)).toEqual([])
    history.sends.push(sent(['w:4'], { outcome: 'unknown', baseOffset: -1, endedMs: 31_500, error }))
    expect(violated(history)).toEqual(['retrying producers succeed'])
  })

  it('report fenced ISR members and unclean elections', () => {
    const fenced = validHistory()
    const image = changed(firstImage, { type: 'FenceBrokerRecord', value: { id: 3, epoch: 3n } })
    fenced.metadataStates = [{ endOffset: 1, epoch: 1, seenMs: 1, image }]
    expect(violated(fenced)).toEqual(['no unclean elections'])
    const recovering = validHistory()
    const recovered = changed(firstImage, partitionChange({ leader: 2, leaderRecoveryState: 1 }))
    recovering.metadataStates = [{ endOffset: 1, epoch: 1, seenMs: 1, image: recovered }]
    expect(violated(recovering)).toEqual(['no unclean elections'])
  })

  it('report committed metadata that is lost or diverges', () => {
    const gone = validHistory()
    for (const node of [1, 2, 3]) gone.metadataLogs.set(node, [batch(0, 1, 1)])
    expect(violated(gone)).toEqual(['committed metadata is durable'])
    const differing = validHistory()
    differing.metadataLogs.set(3, [batch(0, 1, 1), { ...batch(1, 1, 1), checksum: 1 }])
    expect(violated(differing)).toEqual(['committed metadata is durable'])
  })

  it('exempt a replaced disk only if the old one held the replica', () => {
    const batches = [batch(0, 2), batch(2)]
    /** Node 3 has a new, empty disk, and node 2 lacks the partition. */
    const onOneDisk = (atMs: number) => {
      const { replicas } = observationOf(atMs, batches, [1])
      return {
        atMs,
        replicas: replicas.map((one) => (one.node === 3 ? { ...one, directoryId: 'new' } : one)),
      }
    }
    const wiped = validHistory()
    wiped.observations.push(observationOf(40, batches), onOneDisk(90))
    expect(invariants['acknowledged records are on min.insync.replicas disks']?.(wiped)).toEqual([])
    const drained = validHistory()
    drained.observations.push(observationOf(40, batches, [1, 2]), onOneDisk(90))
    expect(invariants['acknowledged records are on min.insync.replicas disks']?.(drained)).toHaveLength(1)
  })

  it('report a decreasing generation', () => {
    const history = validHistory()
    history.joins.push({ group: 'g', member: 'c', generation: 1, assignment: [], invokedMs: 6, endedMs: 7 })
    expect(violated(history)).toEqual(['one partition owner per generation'])
  })

  it('report keys that are lost, resurrected or never sent', () => {
    const modified = [
      [],
      [
        { offset: 1, key: 'a', label: 'v1' },
        { offset: 0, key: 'b', label: 'v0' },
      ],
      [
        { offset: 1, key: 'a', label: 'v1' },
        { offset: 3, key: 'c', label: 'v9' },
      ],
      [{ offset: 1, key: 'a', label: 'v0' }],
    ]
    for (const records of modified) {
      const history = validHistory()
      history.keyedLogs.push({ topic: 'k', partition: 0, node: 2, records })
      expect(violated(history)).toEqual(['compaction keeps the latest value'])
    }
  })

  it('report a log start offset above the high watermark', () => {
    const history = validHistory()
    const place = { topic: 't', partition: 0 }
    history.deletionRequests.push(deletionAt(20, 4))
    history.startReads.push({ ...place, startOffset: 4, leader: 1, invokedMs: 24, endedMs: 25 })
    expect(violated(history)).toEqual(['high watermarks are monotonic'])
    history.endReads.splice(0, 1, { ...place, endOffset: 4, invokedMs: 26, endedMs: 27 })
    expect(violated(history)).toEqual([])
  })

  it('accept an ISR expansion only with a proposal for the current partition epoch', () => {
    const history = validHistory()
    const image = changed(
      history.metadataStates.at(-1)?.image ?? firstImage,
      partitionChange({ isr: [1, 2, 3] }),
    )
    history.metadataStates = [...history.metadataStates, { endOffset: 3, epoch: 2, seenMs: 42, image }]
    history.leaders.push({ epoch: 2, leader: 3, follower: 1, highWatermark: 2, atMs: 41 })
    history.proposals.push({ ...proposalOf(40, [1, 2, 3]), partitionEpoch: 0 })
    expect(violated(history)).toEqual(['ISR expansions were proposed'])
    history.proposals.push(proposalOf(40, [1, 2, 3]))
    expect(violated(history)).toEqual([])
  })

  it('allow a corrupted replica to lose records', () => {
    const history = validHistory()
    history.observations.push(observationOf(41, [batch(0, 2), batch(2)], [3]))
    expect(violated(history)).toContain('acknowledged records are on min.insync.replicas disks')
    history.losses = [{ atMs: 41, node: 1, topicPartition: 't-0', brokerEpoch: 1n }]
    expect(violated(history)).not.toContain('acknowledged records are on min.insync.replicas disks')
    history.losses = [{ atMs: 42, node: 1, topicPartition: 't-0', brokerEpoch: 1n }]
    expect(violated(history)).toContain('acknowledged records are on min.insync.replicas disks')
  })

  it('allow a loss only after the end of the incarnation that a proposal names', () => {
    const name = 'proposed ISR members have all committed records'
    const history = validHistory()
    const observationAt = (atMs: number) => observationOf(atMs, [batch(0, 2), batch(2)], [1, 2])
    history.observations.splice(1, 1, observationAt(40), observationAt(41))
    history.proposals.push(proposalOf(41, [1, 2, 3]))
    const isViolatedAfter = (atMs: number, brokerEpoch: bigint) => {
      history.losses = [{ atMs, node: 3, topicPartition: 't-0', brokerEpoch }]
      return violated(history).includes(name)
    }
    expect({
      thisIncarnation: isViolatedAfter(40, 3n),
      earlierIncarnation: isViolatedAfter(40, 2n),
      afterProposal: isViolatedAfter(42, 3n),
    }).toEqual({ thisIncarnation: false, earlierIncarnation: true, afterProposal: true })
  })

  it('report reordered metadata changes, and brokers that lack them', () => {
    const unordered = validHistory()
    const set = { kind: 'set', topic: 't', value: '7' } as const
    const config = { resourceType: 2, resourceName: 't', name: 'retention.ms', value: '7' }
    const image = changed(firstImage, { type: 'ConfigRecord', value: config })
    unordered.metadataStates = [...unordered.metadataStates, { endOffset: 3, epoch: 1, seenMs: 40, image }]
    unordered.metadataChanges.push({ what: set, invokedMs: 2, confirmedMs: 3 })
    expect(violated(unordered)).not.toContain('metadata changes are linearizable')
    unordered.metadataChanges.push({
      what: { kind: 'create', topic: 't' },
      invokedMs: 4,
      confirmedMs: 5,
    })
    expect(violated(unordered)).toContain('metadata changes are linearizable')
    const untold = validHistory()
    untold.advertisedTopics.set(2, [])
    expect(violated(untold)).toEqual(['metadata changes are linearizable'])
  })

  it('allow records deleted by retention to be missing', () => {
    const history = validHistory()
    history.topics.set('t', { disksMin: 0, hasShortRetention: true, retentionMs: 5 })
    const kept = logOf(['w:2'], [2], [batch(2)])
    history.finalLogs.splice(0, 1, { ...kept, startOffset: 2 })
    history.timeLookups.splice(0, 1)
    history.reads.push(read(2, 'w:2', 's'))
    expect(violated(history)).toEqual([])
    history.finalLogs.splice(0, 1, { ...kept, startOffset: 1 })
    expect(violated(history)).toEqual(['no lost writes', 'no dirty reads'])
  })
})
