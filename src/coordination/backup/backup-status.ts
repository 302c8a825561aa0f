/** Judges whether backups keep up, for health reports, metrics and `sluice backup status`. */

import { booleanValue, numberValue } from '../configs/typed-value.ts'
import { brokerConfig, type NodeFacts } from '../metadata/config-layers.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { damagedPointsProblem } from '../object-store/bucket-status.ts'
import { backupStateOf, brokersWithoutBackups } from './backup-state.ts'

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
  const { newestPointMs, sinceMs, problem } = backupStateOf(image)
  const isEnabled = booleanValue(brokerConfig(image, node, 'backup.enable'))
  const intervalMs = numberValue(brokerConfig(image, node, 'backup.interval.ms'))
  const newestPointAgeMs = newestPointMs === null ? null : Math.max(0, nowMs - newestPointMs)
  if (!isEnabled) return { isEnabled, intervalMs, newestPointAgeMs, isOverdue: false, problem: null }

  const obstacle = setupProblem(image, node)
  const waitedMs = newestPointAgeMs ?? nowMs - (sinceMs ?? nowMs)
  const isOverdue = obstacle !== null || waitedMs > 3 * intervalMs + GRACE_MS
  return {
    isEnabled,
    intervalMs,
    newestPointAgeMs,
    isOverdue,
    problem: obstacle ?? problem ?? damagedPointsProblem(image),
  }
}

export function setupProblem(image: MetadataImage, { nodeId, statics }: NodeFacts): string | null {
  if (!statics.get('object.store.url')) return `Node ${nodeId} has no object.store.url`
  const outdated = brokersWithoutBackups(image)
  if (outdated.length === 0) return null
  return `These brokers run a version without backups: ${outdated.join(', ')}. Upgrade or unregister them`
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
