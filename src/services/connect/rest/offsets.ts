/** Reads, alters and resets the offsets of a connector (KIP-875). */

import { ClientError } from '../../../client/index.ts'
import { messageOf } from '../../../common/errors.ts'
import { pause, timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { SourceConnector } from '../api/index.ts'
import { type ConnectorConfig, inspectConnector, requireValid } from '../config/connector-config.ts'
import { fenceOldTasks } from '../runtime/connector-runner.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import { type StoredConnector, splitTaskKey } from '../storage/config-state.ts'
import type { OffsetEntry } from '../storage/offset-state.ts'
import { forgetSkips } from './skips.ts'

const TIMEOUT_MS = 30_000
const STATUS_POLL_MS = 20
const TASK_STATUS = 'status-task-'

async function loadStoredConfig(
  worker: WorkerContext,
  { properties }: StoredConnector,
): Promise<ConnectorConfig> {
  return requireValid(await inspectConnector((await worker.providers.resolve(properties)).properties, worker))
}

export async function listOffsets(worker: WorkerContext, stored: StoredConnector): Promise<OffsetEntry[]> {
  const { plugin, consumer } = await loadStoredConfig(worker, stored)
  if (plugin.type === 'source') {
    await worker.offsetLog.catchUp(timeoutSignal(worker.world.clock, TIMEOUT_MS))
    return worker.offsets.list(stored.name)
  }
  return (await worker.client.admin.listGroupOffsets(consumer.groupId ?? '')).map(
    ({ topic, partition, offset }) => ({
      partition: { kafka_partition: partition, kafka_topic: topic },
      offset: { kafka_offset: offset },
    }),
  )
}

/** A task that is still stopping would overwrite the new offsets. A dead worker's status stays, so the wait is limited. */
async function awaitStoppedTasks(
  { statuses, config, world: { clock } }: WorkerContext,
  name: string,
): Promise<void> {
  const isRunning = (key: string): boolean =>
    key.startsWith(TASK_STATUS) && splitTaskKey(key.slice(TASK_STATUS.length)).connector === name
  const deadline = timeoutSignal(clock, config.shutdownTimeoutMs * 2)
  while ([...statuses.statuses.keys()].some(isRunning) && !deadline.aborted)
    await pause(clock, STATUS_POLL_MS)
}

async function alterSinkOffsets(
  { client, offsetKeeper }: WorkerContext,
  groupId: string,
  entries: readonly OffsetEntry[] | null,
): Promise<void> {
  const isIndex = (value: unknown): boolean => /^\d{1,15}$/.test(String(value))
  const positions = (entries ?? []).map(
    ({ partition: { kafka_topic: topic, kafka_partition: partition }, offset }) => {
      if (
        typeof topic !== 'string' ||
        !isIndex(partition) ||
        (offset !== null && !isIndex(offset.kafka_offset))
      )
        throw new HttpError(
          400,
          "A sink's partition needs kafka_topic and kafka_partition, and its offset needs kafka_offset.",
        )
      return {
        topic,
        partition: Number(partition),
        offset: offset === null ? -1 : Number(offset.kafka_offset),
      }
    },
  )

  const altered = positions.filter(({ offset }) => offset >= 0)
  const removed = positions
    .filter(({ offset }) => offset < 0)
    .map(({ topic, partition }) => ({ topic, partition }))

  await offsetKeeper?.awaitLeft(groupId)
  try {
    if (altered.length > 0) await client.admin.alterGroupOffsets(groupId, altered)
    if (removed.length > 0) await client.admin.deleteGroupOffsets(groupId, removed)
    if (entries === null) await client.admin.deleteGroups([groupId])
  } catch (error) {
    if (!(error instanceof ClientError && error.code === 'GROUP_ID_NOT_FOUND')) throw error
  }
}

function checkSourceOffsets(plugin: SourceConnector, config: unknown, entries: readonly OffsetEntry[]): void {
  try {
    for (const { partition, offset } of entries) plugin.checkOffset?.(config, partition, offset)
  } catch (error) {
    throw new HttpError(400, `The connector refuses these offsets: ${messageOf(error)}`)
  }
}

/** Null resets all offsets. */
export async function alterOffsets(
  worker: WorkerContext,
  term: AbortSignal,
  stored: StoredConnector,
  entries: readonly OffsetEntry[] | null,
): Promise<void> {
  const { name } = stored
  const requireStopped = (): void => {
    if (worker.configs.targetState(name) !== 'STOPPED')
      throw new HttpError(
        400,
        `Connectors must be in the STOPPED state before their offsets can be modified. Stop ${name} first.`,
      )
  }

  requireStopped()
  const { plugin, config, consumer } = await loadStoredConfig(worker, stored)
  await awaitStoppedTasks(worker, name)
  if (plugin.type === 'sink') {
    await forgetSkips(worker, term, name)
    return await alterSinkOffsets(worker, consumer.groupId ?? '', entries)
  }

  await fenceOldTasks(worker, name, term)
  const changes =
    entries ?? (await listOffsets(worker, stored)).map(({ partition }) => ({ partition, offset: null }))
  checkSourceOffsets(plugin, config, changes)
  // In the queue of config writes, so that the connector cannot be resumed meanwhile.
  await worker.configLog.write(term, async () => {
    requireStopped()
    await worker.offsetLog.append(changes.map((entry) => worker.offsets.recordOf(name, entry)))
    return []
  })
}
