/** Judges whether backups keep up, for health reports, metrics and `sluice backup status`. */

import { AS_OF_UNKNOWN, type RestorePoint } from '../../protocol/stored/backup.ts'
import { configSource } from '../configs/resolve.ts'
import { booleanValue, numberValue } from '../configs/typed-value.ts'
import { brokerConfig, type NodeFacts } from '../metadata/config-layers.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { damagedPointsProblem } from '../object-store/bucket-status.ts'
import { type BackupState, backupLeaderOf, backupStateOf } from './backup-state.ts'
import type { Staleness } from './stale-copies.ts'

/** A point may take this long, and two more intervals, before it counts as overdue. */
const GRACE_MS = 30_000

export interface BackupStatus {
  readonly isEnabled: boolean
  readonly intervalMs: number
  /** Null if there is no point. */
  readonly newestPointAgeMs: number | null
  readonly isOverdue: boolean
  readonly problem: string | null
}

export function backupStatus(image: MetadataImage, node: NodeFacts, nowMs: number): BackupStatus {
  const { newestPointMs, sinceMs, problem, partialPoint } = backupStateOf(image)
  const isEnabled = booleanValue(brokerConfig(image, node, 'backup.enable'))
  const intervalMs = numberValue(brokerConfig(image, node, 'backup.interval.ms'))
  const newestPointAgeMs = newestPointMs === null ? null : Math.max(0, nowMs - newestPointMs)
  const obstacle = (isEnabled ? setupProblem(node) : null) ?? stopProblem(image, node)
  if (!isEnabled || obstacle !== null)
    return { isEnabled, intervalMs, newestPointAgeMs, isOverdue: obstacle !== null, problem: obstacle }

  // Release 0.2.0 wrote newer points without clearing the field.
  const partial = partialPoint?.timeMs === newestPointMs ? partialPoint : undefined
  const notStarted = notStartedProblem(image, node)
  const waitedMs = nowMs - (partial?.staleAsOfMs ?? newestPointMs ?? sinceMs ?? nowMs)
  return {
    isEnabled,
    intervalMs,
    newestPointAgeMs,
    isOverdue: waitedMs > 3 * intervalMs + GRACE_MS || (notStarted !== null && sinceMs === null),
    problem:
      problem ??
      damagedPointsProblem(image) ??
      (partial === undefined ? notStarted : partialProblem(partial, nowMs)),
  }
}

export function partialPointOf(newest: RestorePoint | undefined): BackupState['partialPoint'] {
  if (newest === undefined || newest.staleCount === 0) return undefined
  return { timeMs: newest.timeMs, staleCount: newest.staleCount, staleAsOfMs: newest.staleAsOfMs }
}

function partialProblem({ staleCount, staleAsOfMs }: Staleness, nowMs: number): string {
  const age =
    staleAsOfMs === AS_OF_UNKNOWN
      ? 'incomplete or missing'
      : `${Math.round((nowMs - staleAsOfMs) / 1_000)} s old`
  return `The point is partial. Offline or unreadable partitions: ${staleCount}, of which the oldest copy is ${age}. The backup leader's log names them`
}

/** A leader without the configs records nothing in a cluster that never had backups, so only the other nodes can report it. */
function notStartedProblem(image: MetadataImage, { nodeId }: NodeFacts): string | null {
  const leaderId = backupLeaderOf(image)
  if (backupStateOf(image).backupId !== null || leaderId < 0 || leaderId === nodeId) return null
  return `Broker ${leaderId} leads backups, and has not started them. Check that it has backup.enable=true and object.store.url`
}

function switchOf(image: MetadataImage, node: NodeFacts): 'on' | 'off' | 'unset' {
  const config = brokerConfig(image, node, 'backup.enable')
  if (config.source === configSource.default) return 'unset'
  return booleanValue(config) ? 'on' : 'off'
}

/** Only the backup leader knows its static configs. The other nodes rely on what it has recorded. */
export function backupStopOf(image: MetadataImage, node: NodeFacts): BackupState['stop'] {
  const { backupId, stop } = backupStateOf(image)
  if (backupId === null || backupLeaderOf(image) !== node.nodeId) return stop

  const brokerId = node.nodeId
  const position = switchOf(image, node)
  if (position === 'on')
    return node.statics.get('object.store.url') ? undefined : { brokerId, isIntended: false }
  // Once backups were turned off, the config may go.
  return { brokerId, isIntended: position === 'off' || stop?.isIntended === true }
}

/** Null unless backups have stopped, and either were not turned off or are still on for this node. */
export function stopProblem(image: MetadataImage, node: NodeFacts): string | null {
  const stop = backupStopOf(image, node)
  if (stop === undefined || stop.brokerId !== backupLeaderOf(image)) return null

  const position = switchOf(image, node)
  if (position === 'off' || (position === 'unset' && stop.isIntended)) return null
  return `Backups have stopped: broker ${stop.brokerId} leads them, and lacks backup.enable=true or object.store.url. Set both on every broker, or turn backups off with backup.enable=false`
}

export function setupProblem({ nodeId, statics }: NodeFacts): string | null {
  return statics.get('object.store.url') ? null : `Node ${nodeId} has no object.store.url`
}

/** Lasts until the new backup reaches as far back as `backup.retention.ms` promises. */
export function keyChangeWarnings(image: MetadataImage, node: NodeFacts, nowMs: number): string[] {
  const { keyChangedMs } = backupStateOf(image)
  const retentionMs = numberValue(brokerConfig(image, node, 'backup.retention.ms'))
  if (keyChangedMs === undefined || nowMs - keyChangedMs > retentionMs) return []
  return [
    `The backup key was replaced at ${new Date(keyChangedMs).toISOString()}. Keep the old key: the earlier restore points need it.`,
  ]
}

/** For a health report. It names no topic. */
export function backupWarnings(image: MetadataImage, status: BackupStatus): string[] {
  const { restores, pendingBytes } = backupStateOf(image)
  const unfinished = restores.filter(({ topicId }) => image.topics.has(topicId)).length
  const ofRestores =
    unfinished === 0
      ? []
      : [`Topics whose restore is not complete: ${unfinished}. See \`sluice backup status\`.`]
  if (!status.isOverdue && status.problem === null) return ofRestores

  const age =
    status.newestPointAgeMs === null
      ? 'There is no restore point yet'
      : `The newest restore point is ${Math.round(status.newestPointAgeMs / 1_000)} s old`
  const reason = status.problem ?? `About ${Math.ceil(pendingBytes / 1e6)} MB wait to be uploaded`
  return [`${age}. ${reason.replace(/\.$/, '')}.`, ...ofRestores]
}
