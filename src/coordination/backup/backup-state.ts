/**
 * What the metadata holds about backups. It is stored as a config of a private resource type, which Kafka and earlier
 * versions keep and ignore.
 *
 * Only the backup leader changes the state, and each change names the revision that it replaces. That fences a deposed
 * leader, so the object store needs no conditional writes.
 */

import { errorCode } from '../../protocol/errors.ts'
import type { UpdateBackupRequest } from '../../protocol/extensions/backup.ts'
import type { RestorePoint } from '../../protocol/stored/backup.ts'
import { type CreateTopicsContext, decideCreateTopics } from '../metadata/decide/create-topics.ts'
import type { MetadataDecision } from '../metadata/decision.ts'
import { configsOf, type MetadataImage } from '../metadata/image/image.ts'
import { isActive } from '../metadata/partitions/new-partition.ts'
import { privateResourceType } from '../metadata/private-resources.ts'
import type { MetadataRecord } from '../metadata/record.ts'

const STATE_RESOURCE = { type: privateResourceType.backup, name: '' }

/** A topic that is being filled from a restore point. It accepts no other writes meanwhile. */
export interface TopicRestore {
  readonly topicId: string
  readonly pointId: string
  readonly backupId: string
  readonly manifestId: string
  readonly sourceTopicId: string
  readonly partitionCount: number
  readonly sizeBytes: number
  readonly restoredBytes: number
  /** The offsets that the operator has given up. Absent unless the operator accepts losses. */
  readonly givenUp?: readonly (readonly [partition: number, fromOffset: number, toOffset: number])[]
  /** Why it cannot complete. */
  readonly failure: string | null
}

/** The names of the catalogs that this cluster wrote, or may have. See `own-catalogs.ts`. */
export interface OwnCatalogs {
  /** Of the last term that kept this up to date. */
  readonly epoch: number
  readonly confirmed: string | null
  /** Names up to this one are not questioned. */
  readonly floor: string
  /** Those above it, in order. */
  readonly reserved: readonly string[]
}

/** The backup's points below the sequence have expired, even if no catalog could be written to say so. */
export interface Expiry {
  readonly backupId: string
  readonly sequence: number
}

export interface BackupState {
  readonly revision: number
  /** Raised by each new backup leader. */
  readonly epoch: number
  readonly backupId: string | null
  /** The metadata history and the key that `backupId` is for. */
  readonly identity: string
  /** The backups that this cluster wrote earlier, or was restored from. */
  readonly earlierIds: readonly string[]
  /** When a backup began because the key had changed. */
  readonly keyChangedMs?: number
  /** See the catalog's field. */
  readonly isSuccessor?: boolean
  readonly hasCatalog: boolean
  readonly catalogs?: OwnCatalogs
  readonly expired?: Expiry
  readonly newestPointMs: number | null
  /** When backups were last started, for the age of a point that is still missing. */
  readonly sinceMs: number | null
  readonly storedBytes: number
  readonly pendingBytes: number
  /** Why the last attempt failed. It names no topic, because health reports show it. */
  readonly problem: string | null
  readonly restores: readonly TopicRestore[]
  /** The newest point, if it has stale copies. */
  readonly partialPoint?: Pick<RestorePoint, 'timeMs' | 'staleCount' | 'staleAsOfMs'> | undefined
  /** Set while the configs of the backup leader do not continue the backups that the cluster had. */
  readonly stop?: { readonly brokerId: number; readonly isIntended: boolean } | undefined
}

export const NO_BACKUP: BackupState = {
  revision: 0,
  epoch: 0,
  backupId: null,
  identity: '',
  earlierIds: [],
  hasCatalog: false,
  newestPointMs: null,
  sinceMs: null,
  storedBytes: 0,
  pendingBytes: 0,
  problem: null,
  restores: [],
}

const parsed = new WeakMap<object, BackupState>()

export function backupStateOf(image: MetadataImage): BackupState {
  const values = configsOf(image, STATE_RESOURCE)
  const text = values.get('state')
  if (text === undefined) return NO_BACKUP

  const state: BackupState = parsed.get(values) ?? JSON.parse(text)
  parsed.set(values, state)
  return state
}

export function backupStateRecord(state: string): MetadataRecord {
  return {
    type: 'ConfigRecord',
    value: { resourceType: privateResourceType.backup, resourceName: '', name: 'state', value: state },
  }
}

/** The active broker with the lowest id, or -1. Nodes may disagree for a moment. */
export function backupLeaderOf(image: MetadataImage): number {
  for (const broker of image.brokers.values()) if (isActive(broker)) return broker.id
  return -1
}

interface Outcome {
  readonly throttleTimeMs: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** A new topic commits with the state that marks it as being restored, so no client can write to it first. */
export function decideUpdateBackup(
  image: MetadataImage,
  { expectedRevision, state, topics }: UpdateBackupRequest,
  context: Omit<CreateTopicsContext, 'topicIds'>,
): MetadataDecision<Outcome> {
  const refusal = (code: number, errorMessage: string | null): MetadataDecision<Outcome> => ({
    records: [],
    reply: { throttleTimeMs: 0, errorCode: code, errorMessage },
  })
  if (backupStateOf(image).revision !== expectedRevision)
    return refusal(errorCode.INVALID_UPDATE_VERSION, 'Another broker has become the backup leader')

  const creation = decideCreateTopics(
    image,
    { topics: topics.map((topic) => ({ ...topic, assignments: [] })), timeoutMs: 0, validateOnly: false },
    { ...context, topicIds: topics.map(({ id }) => id) },
  )
  const refused = creation.reply.topics.find((topic) => topic.errorCode !== errorCode.NONE)
  if (refused !== undefined) return refusal(refused.errorCode, refused.errorMessage ?? null)
  return {
    records: [backupStateRecord(state), ...creation.records],
    reply: { throttleTimeMs: 0, errorCode: errorCode.NONE, errorMessage: null },
  }
}
