/** Lets a sink go on without the record at which it has halted. The request is stored, because a restart may deliver the record again. */

import { HttpError } from '../../common/http/errors.ts'
import type { PartitionOffset } from '../api/index.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import { configRecords, SKIPS_KEPT, type StoredConnector } from '../storage/config-state.ts'
import { statusKeys } from '../storage/status-state.ts'

function findHalt(
  { statuses }: WorkerContext,
  { name, tasks }: StoredConnector,
  { topic, partition, offset }: PartitionOffset,
) {
  for (const task of tasks.keys())
    for (const { record, message } of statuses.get(statusKeys.task(name, task))?.problems ?? [])
      if (record?.topic === topic && record.partition === partition && record.offset === offset)
        return { task, record, cause: message }
  throw new HttpError(
    409,
    `Connector ${name} is not halted by the record at offset ${offset} of ${topic}-${partition}. Nothing was skipped.`,
  )
}

/** It takes several records, because the restart of a task withdraws all of its halts. */
export async function skipRecords(
  worker: WorkerContext,
  term: AbortSignal,
  stored: StoredConnector,
  positions: readonly PartitionOffset[],
): Promise<void> {
  const { configs, configLog, client } = worker
  const { name } = stored
  const halts = positions.map((position) => findHalt(worker, stored, position))
  const topics = await client.admin.describeTopics([...new Set(positions.map(({ topic }) => topic))])
  const ids = new Map(topics.map((topic) => [topic.name, topic.topicId]))
  const added = halts.map(({ record, cause }) => ({ ...record, topicId: ids.get(record.topic) ?? '', cause }))

  await configLog.write(term, () => {
    if (!configs.connectors.has(name)) throw new HttpError(404, `Connector ${name} not found`)
    const restarts = [...new Set(halts.map(({ task }) => task))].map((task) =>
      configRecords.restart({ connector: name, task, includeTasks: true, onlyFailed: false }),
    )
    return [
      configRecords.skips(name, [...(configs.skips.get(name) ?? []), ...added].slice(-SKIPS_KEPT)),
      ...restarts,
    ]
  })
}

/** For a sink whose offsets are changed. The operator may have fixed it, and want those records now. */
export async function forgetSkips(
  { configs, configLog }: WorkerContext,
  term: AbortSignal,
  name: string,
): Promise<void> {
  if (configs.skips.has(name)) await configLog.write(term, () => [configRecords.skips(name, [])])
}
