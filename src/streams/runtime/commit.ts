/**
 * Commits the running tasks of an instance.
 *
 * The order is outputs, changelogs, offsets, and only then the local backends. With at-least-once each step waits for the one
 * before, so a crash repeats records and loses none.
 */
import type { Consumer, GroupMetadata } from '../../client/index.ts'
import { toBuffer } from '../encoding/bytes.ts'
import type { ActiveTask, TaskStore } from './active-task.ts'
import type { RecordWriter } from './record-writer.ts'

export interface CommitContext {
  readonly writer: RecordWriter
  readonly consumer: Consumer
  readonly member: GroupMetadata
  readonly isExactlyOnce: boolean
}

const WRITES_PER_SEND = 2_000

export async function sendOutputs(writer: RecordWriter, tasks: readonly ActiveTask[]): Promise<void> {
  for (const { processor } of tasks) {
    if (!processor?.outbox.size) continue
    for (const [topic, outputs] of Map.groupBy(await processor.outbox.take(), (output) => output.topic))
      await writer.send(
        topic,
        outputs.map(({ record }) => record),
      )
  }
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
  const hasAdvanced = tasks.some(({ queues }) =>
    queues.some(({ nextOffset, committedOffset }) => (nextOffset ?? committedOffset) !== committedOffset),
  )
  if (!hasAdvanced && changed.length === 0 && !writer.hasUncommitted) return false

  if (!isExactlyOnce && changed.length > 0) {
    await writer.flush()
    // No transaction fences a former owner here. Confirming the membership keeps one from overwriting its successor's changelog.
    await consumer.commit(tasks.flatMap(({ committedOffsets }) => committedOffsets))
  }

  const changelogEnds = new Map<TaskStore, number>()
  for (const { store, writes } of changed)
    for (let start = 0; start < writes.length; start += WRITES_PER_SEND) {
      const { topic, partition } = store
      const records = writes.slice(start, start + WRITES_PER_SEND).map(([key, value]) => ({
        key: toBuffer(key),
        value: value === null ? null : toBuffer(value),
        partition,
      }))
      await writer.send(topic, records, (offset) =>
        changelogEnds.set(store, Math.max(offset + 1, changelogEnds.get(store) ?? 0)),
      )
    }
  await writer.flush()

  await writer.commit(
    tasks.flatMap((task) => task.offsetsToCommit(changelogEnds)),
    member,
    consumer,
  )
  for (const task of tasks) task.onCommitted(changelogEnds)
  return true
}
