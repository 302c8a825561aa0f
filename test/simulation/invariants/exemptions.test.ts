/** An exemption ends with its cause. */
import { expect, it } from 'vitest'
import { afterAlteration, afterLoss, afterRemoval } from '../../../src/simulation/invariants/exemptions.ts'
import { withoutForeignBatches } from '../../../src/simulation/invariants/foreign-batches.ts'
import {
  appendMetadata,
  batch,
  brokerRecord,
  disks,
  logOf,
  observationOf,
  partitionChange,
  validHistory,
  violated,
} from './valid-history.ts'

const BATCHES = [batch(0, 2), batch(2)]
const THIRD = { topic: 't', partition: 0, node: 3 }

/** Node 3, which is outside the ISR, loses its log at 50 ms. */
function withLoss() {
  const history = validHistory()
  history.losses = [{ atMs: 50, node: 3, topicPartition: 't-0', brokerEpoch: 3n }]
  history.observations.push(observationOf(55, BATCHES, [1, 2]))
  return history
}

it('a loss excuses its replica until a later incarnation has joined another ISR member', () => {
  const history = withLoss()
  appendMetadata(history, 60, partitionChange({ isr: [1, 2, 3] }))
  appendMetadata(history, 70, brokerRecord(3, 9n), partitionChange({ leader: 3, isr: [3] }))
  appendMetadata(history, 80, partitionChange({ isr: [3, 1] }))
  const hasLoss = afterLoss(history)
  expect([49, 50, 65, 75, 80].map((atMs) => hasLoss(THIRD, atMs))).toEqual([false, true, true, true, false])
  expect([hasLoss({ ...THIRD, node: 2 }, 65), hasLoss({ ...THIRD, partition: 1 }, 65)]).toEqual([
    false,
    false,
  ])
})

it('reports a replica that drops committed records again after it has rejoined', () => {
  const history = withLoss()
  appendMetadata(history, 60, brokerRecord(3, 9n), partitionChange({ isr: [1, 2, 3] }))
  history.observations.push(observationOf(60, BATCHES))
  expect(violated(history)).toEqual([])
  history.observations.push(observationOf(70, BATCHES, [1, 2]))
  expect(violated(history)).toEqual([
    'ISR members have all committed records',
    'no truncation of committed records',
  ])
})

it('a reassignment excuses the removed replica until it is back in the ISR', () => {
  const history = validHistory()
  appendMetadata(history, 50, partitionChange({ replicas: [1, 2], directories: disks.slice(1, 3) }))
  appendMetadata(history, 60, partitionChange({ replicas: [1, 2, 3], directories: disks.slice(1) }))
  appendMetadata(history, 70, partitionChange({ isr: [1, 2, 3] }))
  const isRemoved = afterRemoval(history)
  expect([49, 50, 65, 70].map((atMs) => isRemoved(THIRD, atMs))).toEqual([false, true, true, false])
})

it('an alteration excuses its replica until it is repaired and in the ISR', () => {
  const history = validHistory()
  history.corruption.alterations.push({ ...batch(2), atMs: 50, node: 3, topicPartition: 't-0', digest: 1 })
  const { replicas } = observationOf(55, BATCHES)
  history.observations.push({ atMs: 55, replicas: replicas.map((one) => ({ ...one, altered: [batch(2)] })) })
  history.observations.push(observationOf(60, BATCHES))
  appendMetadata(history, 70, partitionChange({ isr: [1, 2, 3] }))
  const isAltered = afterAlteration(history, history.corruption.alterations)
  expect([49, 55, 65, 70].map((atMs) => isAltered(THIRD, atMs))).toEqual([false, true, true, false])
})

it('a replaced disk counts as holding the records until it has rejoined the ISR', () => {
  const history = validHistory()
  const observe = (atMs, nodes) => {
    const { replicas } = observationOf(atMs, BATCHES, nodes)
    const renamed = replicas.map((one) => (one.node === 3 ? { ...one, directoryId: 'new' } : one))
    history.observations.push({ atMs, replicas: renamed })
  }
  const registration = brokerRecord(3, 9n)
  registration.value.logDirs = ['new']

  observe(50, [1])
  appendMetadata(history, 60, registration, partitionChange({ isr: [1, 3] }))
  observe(60, [1, 3])
  expect(violated(history)).not.toContain('acknowledged records are on min.insync.replicas disks')
  observe(70, [1])
  expect(violated(history)).toContain('acknowledged records are on min.insync.replicas disks')
})

it.each([
  [true, 2, false],
  [true, 1, true],
  [false, 2, true],
])(
  'a batch may differ only if it is empty (%s) and below the log start (%i)',
  (isEmpty, startOffset, differs) => {
    const history = withLoss()
    history.finalLogs.splice(0, 1, { ...logOf(['w:0', 'w:1', 'w:2']), startOffset })
    history.writtenBatches.push({ ...batch(0, 2), ...THIRD, checksum: 1, atMs: 60, isEmpty })
    expect(violated(history).includes('log matching')).toBe(differs)
  },
)

it.each([
  [2, false],
  [1, true],
])(
  'an empty batch of a tiered partition may differ only below the local log start (%i)',
  (logStartOffset, differs) => {
    const history = withLoss()
    history.writtenBatches.push({
      ...batch(0, 2),
      ...THIRD,
      checksum: 1,
      atMs: 60,
      isEmpty: true,
      logStartOffset,
    })
    expect(violated(history).includes('log matching')).toBe(differs)
  },
)

it.each([
  [[], []],
  [[2], ['no unclean elections']],
])(
  'a leader may hand over to any replica only without an electable peer: ELR %j',
  (eligibleLeaderReplicas, names) => {
    const history = validHistory()
    appendMetadata(history, 50, partitionChange({ isr: [1], eligibleLeaderReplicas }))
    appendMetadata(history, 60, partitionChange({ leader: 3, isr: [3] }))
    expect(violated(history)).toEqual(names)
  },
)

it.each([
  ['t-0', ['committed offsets are durable']],
  ['t-1', ['log matching', 'committed offsets are durable']],
  ['__consumer_offsets-0', ['log matching']],
])('foreign batches in %s excuse only that partition and the workloads that depend on it', (name, left) => {
  const history = validHistory()
  history.writtenBatches.push({ ...batch(2), ...THIRD, checksum: 1, atMs: 40 })
  history.offsetReads.push({ group: 'other', offset: 99, invokedMs: 50 })
  history.corruption.withForeignBatches.push(name)
  // The run records no final state of an exempt partition.
  if (name === 't-0') for (const final of [history.finalLogs, history.timeLookups]) final.splice(0)

  expect(violated(withoutForeignBatches(history))).toEqual(left)
})
