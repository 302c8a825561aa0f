/**
 * Compares what the log directories hold with the node's config, before anything is locked or written.
 *
 * A missing mount looks like a new disk, and a missing metadata log like a new cluster. Where the other directories show
 * that the node had data, the node refuses to start instead of guessing.
 */

import { type ClusterHistory, continues, decodeHistory } from '../../../coordination/cluster-history.ts'
import { type Disk, DiskError, joinPath } from '../../../runtime/disk.ts'
import { logStartCheckpointProblem } from '../../../storage/directories/directory-checkpoints.ts'
import {
  type DirectoryContents,
  inspectDirectory,
} from '../../../storage/directories/directory-inspection.ts'
import type { MetaProperties } from '../../../storage/directories/meta-properties.ts'
import { METADATA_LOG_NAME } from '../../../storage/directories/partition-dir-names.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'

/** A directory has this file until `sluice restore` has written all of it. */
export const RESTORE_MARKER_FILE = 'restore-in-progress'

/** What the directories agree on. */
export interface StoredNode {
  readonly directories: readonly DirectoryContents[]
  /** Null if no directory is formatted. */
  readonly clusterId: string | null
  readonly history: ClusterHistory | null
  /** The node has never been part of a quorum, so its cluster id is still open. */
  readonly isBlank: boolean
}

type CheckedConfig = Pick<
  BrokerConfig,
  'nodeId' | 'clusterId' | 'logDirectories' | 'metadataLogDirectory' | 'quorum'
>
type Formatted = MetaProperties & { readonly path: string }

/** `metadata.log.dir`, unless it is unset or one of `log.dirs`. */
export function separateMetadataDirectory({
  logDirectories,
  metadataLogDirectory,
}: CheckedConfig): string | null {
  const isLogDirectory = logDirectories.some((path) => isSamePath(path, metadataLogDirectory))
  return isLogDirectory ? null : metadataLogDirectory
}

export function hasConfiguredPeers({ quorum, nodeId }: CheckedConfig): boolean {
  return quorum.bootstrapServers.length > 0 || quorum.voters.some(({ id }) => id !== nodeId)
}

export function isSamePath(one: string, other: string | null): boolean {
  const normalize = (path: string): string => path.replace(/^\.\/|\/+$/g, '')
  return other !== null && normalize(one) === normalize(other)
}

/** Throws an error that names the remedy if the node must not start. */
export function checkDirectories(disk: Disk, config: CheckedConfig): StoredNode {
  const directories: DirectoryContents[] = []
  const failures: string[] = []
  for (const path of [...config.logDirectories, separateMetadataDirectory(config)]) {
    try {
      if (path === null) continue
      if (disk.status(joinPath(path, RESTORE_MARKER_FILE)) !== null)
        throw new Error(
          `The restore into ${path} is not complete. Repeat \`sluice restore\`, or empty the directory.`,
        )
      directories.push(inspectDirectory(disk, path))
      const corruption = logStartCheckpointProblem(disk, path)
      if (corruption !== null) throw new Error(corruption)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      failures.push(`${path} cannot be used: ${error.message}`)
    }
  }

  const formatted = directories.flatMap(({ path, properties }) =>
    typeof properties === 'string' ? [] : [{ ...properties, path }],
  )
  const histories = formatted.flatMap(({ history }) =>
    history === undefined ? [] : [decodeHistory(history)],
  )
  const history = histories.find((one) => histories.every((other) => continues(one, other))) ?? null

  const isBlank =
    histories.length === 0 &&
    directories.every(({ metadataLog, partitions }) => metadataLog !== 'present' && partitions.length === 0)
  const problem =
    unformattedProblem(directories) ??
    ownerProblem(formatted, config, isBlank) ??
    (history === null && histories.length > 0
      ? `The log directories ${formatted.map(({ path }) => path).join(', ')} hold data of different clusters. Remove the foreign ones from log.dirs.`
      : null) ??
    missingDirectoryProblem(directories, formatted) ??
    (isBlank ? null : metadataLogProblem(directories, config))

  if (problem !== null) throw new Error([...failures, problem].join('\n'))
  return { directories, clusterId: formatted[0]?.clusterId ?? null, history, isBlank }
}

function unformattedProblem(directories: readonly DirectoryContents[]): string | null {
  for (const { path, properties, metadataLog, partitions } of directories) {
    if (properties === 'invalid')
      return `${path}/meta.properties is not a KRaft file with version=1, node.id, cluster.id and directory.id. Repair it, or choose another directory.`
    if (properties === 'missing' && (metadataLog === 'present' || partitions.length > 0))
      return `${path} holds logs but no meta.properties, so their owner is unknown. Restore the file, or choose an empty directory.`
  }
  return null
}

function ownerProblem(
  formatted: readonly Formatted[],
  config: CheckedConfig,
  isBlank: boolean,
): string | null {
  for (const { path, nodeId, clusterId, directoryId } of formatted) {
    if (nodeId !== config.nodeId) return `${path} belongs to node ${nodeId}, this is node ${config.nodeId}`
    if (!isBlank && config.clusterId !== null && clusterId !== config.clusterId)
      return `${path} belongs to cluster ${clusterId}, cluster.id says ${config.clusterId}`
    const copy = formatted.find((other) => other.path !== path && other.directoryId === directoryId)
    if (copy !== undefined)
      return `${path} and ${copy.path} have the same directory.id. List only one of them.`
  }
  const clusterIds = new Set(formatted.map(({ clusterId }) => clusterId))
  return isBlank || clusterIds.size <= 1
    ? null
    : `the log directories belong to several clusters: ${[...clusterIds].join(', ')}`
}

/** Removing a directory from `log.dirs` gives it up explicitly. An empty directory in its place does not. */
function missingDirectoryProblem(
  directories: readonly DirectoryContents[],
  formatted: readonly Formatted[],
): string | null {
  const empty = directories.filter(({ properties }) => properties === 'missing').map(({ path }) => path)
  const missing = formatted
    .flatMap(({ nodeDirectoryIds = [] }) => nodeDirectoryIds)
    .find((id) => !formatted.some(({ directoryId }) => directoryId === id))
  if (empty.length === 0 || missing === undefined) return null
  return [
    `${empty.join(', ')} is empty, and the directory with id ${missing} that this node used before is missing. Nothing was changed.`,
    'If a disk is not mounted, mount it. If its data is lost, start the node once without that directory in its config, then add it back.',
  ].join('\n')
}

function metadataLogProblem(directories: readonly DirectoryContents[], config: CheckedConfig): string | null {
  const holders = directories.filter(({ metadataLog }) => metadataLog !== 'missing')
  if (holders.length > 1)
    return `${holders.map(({ path }) => `${path}/${METADATA_LOG_NAME}`).join(' and ')} are both metadata logs. Move away the one that this node does not use.`
  const hasPeers = hasConfiguredPeers(config)
  const [holder] = holders
  // An empty directory is the operator's consent to copy the log from the quorum.
  if (holder?.metadataLog === 'present' || (holder !== undefined && hasPeers)) return null
  const path = `${config.metadataLogDirectory ?? config.logDirectories[0]}/${METADATA_LOG_NAME}`
  return [
    `This node has data, but no metadata log in ${directories.map((directory) => directory.path).join(', ')}. Nothing was changed.`,
    'Mount the disk that holds it, or set metadata.log.dir to its directory.',
    hasPeers
      ? `If it is lost, create the empty directory ${path}, and the node copies the log from the quorum.`
      : 'If it is lost, restore it from a backup, or start with empty directories.',
  ].join('\n')
}
