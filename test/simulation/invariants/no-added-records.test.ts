import { expect, it } from 'vitest'
import { History } from '../../../src/simulation/history.ts'
import { noAddedRecords } from '../../../src/simulation/invariants/no-added-records.ts'

it('allows one copy for each request of kafkajs', () => {
  const history = new History()
  history.kafkajs.sentBatches.push({ partition: 0, labels: ['a', 'b'] }, { partition: 0, labels: ['a'] })
  history.kafkajs.logs = [['a', 'b', 'a']]
  expect(noAddedRecords(history)).toEqual([])
  history.kafkajs.logs = [['a', 'b', 'a', 'b']]
  expect(noAddedRecords(history)).toEqual(['partition 0 of kafkajs has 2 copies of b, and its client sent 1'])
})

it('checks compacted logs, in which tombstones have no label', () => {
  const history = new History()
  const place = { topic: 'c', partition: 0 }
  const record = (label: string | null) => ({ key: 'k', label, offset: 0 })
  history.keyedSends.push({ ...place, records: [record('k:0')], baseOffset: 0, endedMs: 0 })
  history.keyedLogs.push({ ...place, node: 2, records: ['k:0', 'k:0', null, null].map(record) })
  expect(noAddedRecords(history)).toEqual(['c-0 on node 2 has 2 copies of k:0, and its client sent 1'])
})
