/** Reads the committed records of the registry's topic from its leader, which may be this broker. */
import { decodeRecordSet } from '../../client/internal.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import { limits } from '../../runtime/limits.ts'
import type { Partition } from '../partitions/partition.ts'
import type { BrokerConnection } from '../peers/broker-channel.ts'
import { readLog } from '../share/batch-reader.ts'

export interface RegistryRecords {
  readonly records: readonly {
    readonly offset: number
    readonly key: string
    readonly value: string | null
  }[]
  readonly nextOffset: number
}

export interface RegistryLog {
  /** `end` is after every record whose commit any leader has acknowledged. */
  offsets(): Promise<{ readonly start: number; readonly end: number }>
  read(offset: number): Promise<RegistryRecords>
  close(): void
}

const EARLIEST = -2n
const LATEST = -1n
const READ_COMMITTED = 1

function check(code: number): void {
  if (code !== 0) throw new Error(errorName(code))
}

/** Copies what it keeps, because the memory is reused. */
function decode(...source: Parameters<typeof decodeRecordSet>): RegistryRecords {
  const { records, nextOffset } = decodeRecordSet(...source)
  const texts = records.map(({ offset, key, value }) => ({
    offset,
    key: `${key}`,
    value: value && `${value}`,
  }))
  return { records: texts, nextOffset }
}

export function localRegistryLog(partition: Partition): RegistryLog {
  const { log } = partition
  return {
    async offsets() {
      check(
        partition.leaderError(-1) || (partition.isHighWatermarkBehind ? errorCode.OFFSET_NOT_AVAILABLE : 0),
      )
      return { start: log.logStartOffset, end: log.lastStableOffset }
    },
    async read(offset) {
      const bounds = { sizeBytesMax: limits.schemaReadBytes, upperBoundOffset: log.lastStableOffset }
      const slice = await readLog(log, offset, bounds)
      if (!slice.ok) throw new Error(errorName(slice.errorCode))
      const bytes = Buffer.concat(slice.buffers)
      slice.release()

      const aborted = log.abortedTransactions(offset, slice.nextOffset)
      if (aborted === null) throw new Error(errorName(errorCode.KAFKA_STORAGE_ERROR))
      const wide = aborted.map(({ producerId, firstOffset }) => ({
        producerId: BigInt(producerId),
        firstOffset: BigInt(firstOffset),
      }))
      const decoded = decode(bytes, offset, wide)
      // Compaction can leave a gap without any batch.
      return { ...decoded, nextOffset: Math.max(decoded.nextOffset, slice.nextOffset) }
    },
    close() {},
  }
}

export function remoteRegistryLog(
  connection: BrokerConnection,
  { name, topicId, leaderEpoch: currentLeaderEpoch }: { name: string; topicId: string; leaderEpoch: number },
): RegistryLog {
  const offsetAt = (timestamp: bigint): Promise<number> => {
    const topics = [{ name, partitions: [{ partitionIndex: 0, currentLeaderEpoch, timestamp }] }]
    const body = {
      replicaId: -1,
      isolationLevel: READ_COMMITTED,
      topics,
      timeoutMs: limits.schemaLookupTimeoutMs,
    }
    return connection
      .request(listOffsets, body, (response) => response.topics[0]?.partitions[0])
      .then((found) => {
        check(found?.errorCode ?? errorCode.UNKNOWN_SERVER_ERROR)
        return Number(found?.offset)
      })
  }
  return {
    offsets: async () => ({ start: await offsetAt(EARLIEST), end: await offsetAt(LATEST) }),
    read(offset) {
      const maxBytes = limits.schemaReadBytes
      const partitions = [
        { partition: 0, currentLeaderEpoch, fetchOffset: BigInt(offset), partitionMaxBytes: maxBytes },
      ]
      const topics = [{ topic: name, topicId, partitions }]
      const body = { maxWaitMs: 0, minBytes: 0, maxBytes, isolationLevel: READ_COMMITTED, topics }
      return connection.request(fetch, body, (response) => {
        const part = response.responses[0]?.partitions[0]
        check(response.errorCode || (part?.errorCode ?? errorCode.UNKNOWN_SERVER_ERROR))
        return decode(part?.records ?? Buffer.alloc(0), offset, part?.abortedTransactions ?? [])
      })
    },
    close: () => connection.close(),
  }
}
