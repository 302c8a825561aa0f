/**
 * Reads a whole partition from its leader and discards the records. No workload rereads old records, so
 * without this the broker would never detect their corruption.
 */
import { ClientError } from '../../client/index.ts'
import { type Cluster, Consumer } from '../../client/internal.ts'

const MAX_WAIT_MS = 100
const POLL_MS = 300
const BYTES_MAX = 64 * 1024
/** The read ends after this many polls that fail or return nothing. */
const EMPTY_POLLS_MAX = 3

export async function patrolRead(cluster: Cluster, directory: string): Promise<void> {
  const at = directory.lastIndexOf('-')
  const topic = directory.slice(0, at)
  const partition = Number(directory.slice(at + 1))
  const consumer = new Consumer(cluster, {
    fetchMaxWaitMs: MAX_WAIT_MS,
    partitionFetchMaxBytes: BYTES_MAX,
    isolation: 'read_uncommitted',
  })
  consumer.assign([{ topic, partition, offset: 0 }])
  for (let emptyPolls = 0; emptyPolls < EMPTY_POLLS_MAX; ) {
    try {
      if ((await consumer.poll({ timeoutMs: POLL_MS })).length === 0) emptyPolls++
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      emptyPolls++
    }
  }
  await consumer.close()
}
