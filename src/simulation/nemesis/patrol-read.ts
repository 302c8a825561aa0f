/**
 * Reads a whole partition from its leader and discards the records. No workload rereads old records, so
 * without this the broker would never detect their corruption.
 */
import { ClientError } from '../../client/client-error.ts'
import type { Cluster } from '../../client/cluster.ts'
import { EARLIEST } from '../../client/consumer/list-offsets.ts'
import { Fetcher } from '../../client/fetcher.ts'

const MAX_WAIT_MS = 100
const BYTES_MAX = 64 * 1024
/** The read ends after this many polls that fail or return nothing. */
const EMPTY_POLLS_MAX = 3

export async function patrolRead(cluster: Cluster, directory: string): Promise<void> {
  const at = directory.lastIndexOf('-')
  const topic = directory.slice(0, at)
  const partition = Number(directory.slice(at + 1))
  const fetcher = new Fetcher(cluster, {
    maxWaitMs: MAX_WAIT_MS,
    minBytes: 1,
    maxBytes: BYTES_MAX,
    maxBytesPerPartition: BYTES_MAX,
    readCommitted: false,
    resetTo: EARLIEST,
  })
  fetcher.assign([{ topic, partition, offset: 0 }])
  for (let emptyPolls = 0; emptyPolls < EMPTY_POLLS_MAX; ) {
    const before = fetcher.positions[0]?.offset
    try {
      await fetcher.poll()
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      await cluster.pause(MAX_WAIT_MS)
    }
    if (fetcher.positions[0]?.offset === before) emptyPolls++
  }
}
