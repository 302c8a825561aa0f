import { expect, it } from 'vitest'
import { BatchReader, Reservation } from '../../../src/broker/share/batch-reader.ts'
import { ReadAheadCache } from '../../../src/broker/share/read-ahead.ts'
import { shareLimits } from '../../../src/coordination/share/limits.ts'
import { Acquisition } from '../../../src/coordination/share/partition/acquisition.ts'
import { SharePartition } from '../../../src/coordination/share/partition/share-partition.ts'
import { borrowedSlice } from '../../../src/storage/log/read/read-outcome.ts'
import { batchOf } from '../../cluster/support/raw-requests.ts'

const RULES = { deliveryCountLimit: 5, recordLocksMax: 100 }
const BATCH = batchOf(['a', 'b', 'c'])

/** A share partition on a log of one batch. */
function queueOn(cache: ReadAheadCache, counts: { reads: number; borrowed: number }) {
  const state = new SharePartition(0, [])
  const reader = new BatchReader(cache)
  const log = {
    removalCount: 0,
    read(_offset, _options, done) {
      counts.reads++
      counts.borrowed++
      const slice = { buffers: [BATCH], sizeBytes: BATCH.length, baseOffset: 0, nextOffset: 3 }
      done(borrowedSlice(slice, () => counts.borrowed--))
    },
  }
  async function fetchOne(): Promise<Reservation> {
    const request = { memberId: 'a', maxRecords: 1, batchSize: 1, isRecordLimit: true }
    const reservation = new Reservation(new Acquisition(state, request, RULES))
    await reader.read(
      { log, records: log, readableOffset: () => 3 },
      false,
      { sizeBytesMax: 1_000, isFirst: true },
      reservation,
    )
    return reservation
  }
  return { log, reader, fetchOne }
}

it('reads a batch once, and returns its memory with the last response that uses it', async () => {
  const counts = { reads: 0, borrowed: 0 }
  const { fetchOne } = queueOn(new ReadAheadCache({ monotonicMs: () => 0 }), counts)
  const reservations = [await fetchOne(), await fetchOne(), await fetchOne()]
  expect(reservations.map(({ ranges }) => ranges[0].firstOffset)).toEqual([0, 1, 2])
  for (const reservation of reservations) {
    expect(counts).toEqual({ reads: 1, borrowed: 1 })
    reservation.release()
  }
  expect(counts.borrowed).toBe(0)
})

it('keeps the reads of a limited number of partitions, until they close', async () => {
  const counts = { reads: 0, borrowed: 0 }
  let nowMs = 0
  const cache = new ReadAheadCache({ monotonicMs: () => nowMs })
  const queues = Array.from({ length: 200 }, () => queueOn(cache, counts))
  for (const { fetchOne } of queues) {
    nowMs += 10
    const reservation = await fetchOne()
    reservation.release()
    expect(counts.borrowed).toBeLessThanOrEqual(shareLimits.readAheadPartitionsMax)
  }
  expect(counts.borrowed).toBe(shareLimits.readAheadPartitionsMax)
  for (const { reader } of queues) reader.close()
  expect(counts.borrowed).toBe(0)
})

it('reads again after the log has given up a segment', async () => {
  const counts = { reads: 0, borrowed: 0 }
  const { log, fetchOne } = queueOn(new ReadAheadCache({ monotonicMs: () => 0 }), counts)
  const first = await fetchOne()
  first.release()
  log.removalCount++
  await fetchOne()
  await fetchOne()
  expect(counts).toEqual({ reads: 2, borrowed: 1 })
})
