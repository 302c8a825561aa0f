/** Where a store keeps its records: a compacted topic, or for a standalone worker memory or a file. */

import { open, readFile, rename } from 'node:fs/promises'
import type { Client } from '../../../client/index.ts'
import { reportedElsewhere } from '../../../common/errors.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { type CompactedTopic, ensureCompactedTopic } from '../../common/compacted-topic.ts'
import type { StateRecord } from '../../common/fenced-writer.ts'
import { TopicReader } from '../../common/topic-reader.ts'

export type Apply = (record: StateRecord) => void

export interface StateLog {
  append(records: readonly StateRecord[]): Promise<void>
  /** Resolves when everything that was appended before the call, by any worker, has been applied. */
  catchUp(deadline: AbortSignal): Promise<void>
}

export function memoryLog(apply: Apply): StateLog {
  return { append: async (records) => records.forEach(apply), catchUp: async () => {} }
}

/** A record that no worker can have written is skipped, because nothing could remove it while the workers are down. */
export async function readTopic(
  client: Client,
  clock: Clock,
  topic: CompactedTopic,
  apply: Apply,
  log: Log,
): Promise<TopicReader> {
  const partitionCount = await ensureCompactedTopic(client, topic, log)
  return new TopicReader(
    client,
    clock,
    topic.name,
    ({ key, value, partition, offset }) => {
      try {
        apply({ key: key?.toString() ?? '', value: value?.toString() ?? null })
      } catch {
        // The error could quote the record, which may hold a password.
        log.error(`Skipped the malformed record at offset ${offset} of ${topic.name}-${partition}`)
      }
    },
    partitionCount,
  )
}

export function topicLog(client: Client, topic: string, reader: TopicReader): StateLog {
  const producer = client.producer()
  return {
    append: async (records) => void (await producer.send(topic, records)),
    // An open transaction may hold newer offsets, or hide committed ones behind it.
    catchUp: (deadline) => reader.catchUp(deadline, 'read_uncommitted'),
  }
}

async function readEntries(path: string): Promise<[string, string][]> {
  try {
    return [...new Map<string, string>(JSON.parse(await readFile(path, 'utf8')))]
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return []
    const reason = code ? message : "it is not Sluice's offset file. The Java worker's has another format"
    throw new Error(`offset.storage.file.filename: cannot read ${path}: ${reason}`)
  }
}

/** Replaces the whole file on each append, so that a crash leaves the old or the new one. */
export async function fileLog(path: string, apply: Apply): Promise<StateLog> {
  const entries = new Map(await readEntries(path))
  for (const [key, value] of entries) apply({ key, value })
  let queue: Promise<unknown> = Promise.resolve()

  const write = async (records: readonly StateRecord[]): Promise<void> => {
    for (const { key, value } of records) value === null ? entries.delete(key) : entries.set(key, value)
    const file = await open(`${path}.tmp`, 'w', 0o600)
    try {
      await file.writeFile(JSON.stringify([...entries]))
      await file.sync()
    } finally {
      await file.close()
    }
    await rename(`${path}.tmp`, path)
    records.forEach(apply)
  }

  // Fails at the start if the file cannot be written.
  await write([])
  return {
    append(records) {
      const written = queue.then(() => write(records))
      queue = reportedElsewhere(written)
      return written
    },
    catchUp: async () => void (await queue),
  }
}
