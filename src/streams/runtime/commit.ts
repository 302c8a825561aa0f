/**
 * Commits the running tasks of an instance.
 *
 * The order is outputs, changelogs, offsets, and only then the local backends. With at-least-once each step waits for the one
 * before, so a crash repeats records and loses none.
 */

import type { Consumer, GroupMetadata, RecordMetadata } from '../../client/index.ts'
import { toBuffer } from '../encoding/bytes.ts'
import { TopologyError } from '../errors.ts'
import type { Write } from '../state/backend.ts'
import type { ActiveTask, TaskStore } from './active-task.ts'
import type { RecordWriter } from './record-writer.ts'

export interface CommitContext {
  readonly writer: RecordWriter
  readonly consumer: Consumer
  readonly member: GroupMetadata
  readonly isExactlyOnce: boolean
}

interface StoreWrites {
  readonly store: TaskStore
  readonly writes: readonly Write[]
}

const WRITES_PER_SEND = 2_000

export async function sendOutputs(writer: RecordWriter, tasks: readonly ActiveTask[]): Promise<void> {
  for (const task of tasks) {
    if (!task.processor?.outbox.size) continue
    for (const [topic, outputs] of Map.groupBy(await task.takeOutputs(), (output) => output.topic))
      await writer.sendOutputs(
        topic,
        outputs.map(({ record }) => record),
        (sent) => task.onSent(topic, sent),
      )
  }
}

async function sendWrites(
  writer: RecordWriter,
  { store: { topic, partition }, writes }: StoreWrites,
  onSent?: (sent: readonly RecordMetadata[]) => void,
): Promise<void> {
  for (let start = 0; start < writes.length; start += WRITES_PER_SEND) {
    const records = writes.slice(start, start + WRITES_PER_SEND).map(([key, value]) => ({
      key: toBuffer(key),
      value: value === null ? null : toBuffer(value),
      partition,
    }))
    await writer.sendChangelog(topic, records, onSent)
  }
}

/** A record that lands below the checkpoint shows that the changelog has lost what was there. */
function checkContinues({ topic, partition, backend }: TaskStore, offset: number): void {
  const expected = backend.checkpoint?.offset ?? 0
  if (offset < 0 || offset >= expected) return
  throw new TopologyError(
    `Changelog ${topic}-${partition} ended at offset ${expected}, and now at ${offset}: it was truncated or deleted. The local state is untouched, and may be the last copy: save it.`,
  )
}

/** Returns the new end of each changelog. */
async function writeChangelogs(
  writer: RecordWriter,
  changed: readonly StoreWrites[],
): Promise<Map<TaskStore, number>> {
  const ends = new Map<TaskStore, number>()
  for (const { store, writes } of changed)
    await sendWrites(writer, { store, writes }, (sent) => {
      checkContinues(store, sent[0]?.offset ?? -1)
      ends.set(store, Math.max((sent.at(-1)?.offset ?? -1) + 1, ends.get(store) ?? 0))
    })
  await writer.flush()
  return ends
}

/** No transaction takes back the records beside a refused one, and the repeated work would count them twice. */
async function revertChangelogs(writer: RecordWriter, changed: readonly StoreWrites[]): Promise<void> {
  for (const { store, writes } of changed)
    await sendWrites(writer, { store, writes: writes.map(([key]) => [key, store.backend.get(key) ?? null]) })
  await writer.flush()
}

/** The tasks must have no asynchronous work in progress. Returns false if there was nothing to commit. */
export async function commitTasks(
  { writer, consumer, member, isExactlyOnce }: CommitContext,
  tasks: readonly ActiveTask[],
): Promise<boolean> {
  await sendOutputs(writer, tasks)

  const changed = tasks
    .flatMap(({ stores }) => stores.map((store) => ({ store, writes: store.bytes.pendingWrites() })))
    .filter(({ writes }) => writes.length > 0)
  const hasAdvanced = tasks.some((task) => task.hasAdvanced)
  if (!hasAdvanced && changed.length === 0 && !writer.hasUncommitted) return false

  if (!isExactlyOnce && changed.length > 0) {
    await writer.flush()
    // No transaction fences a former owner here. Confirming the membership keeps one from overwriting its successor's changelog.
    await consumer.commit(tasks.flatMap(({ committedOffsets }) => committedOffsets))
  }

  const changelogEnds = await writeChangelogs(writer, changed).catch(async (error: unknown) => {
    if (!isExactlyOnce && writer.hasNewRefusal) await revertChangelogs(writer, changed)
    throw error
  })

  await writer.commit(
    tasks.flatMap((task) => task.offsetsToCommit(changelogEnds)),
    member,
    consumer,
  )
  for (const task of tasks) task.onCommitted(changelogEnds)
  return true
}
