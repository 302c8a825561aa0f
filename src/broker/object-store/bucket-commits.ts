/** Commits changes of the bucket's state through the controller. */

import {
  type BucketEntries,
  bucketEntry,
  type Conflict,
  encodedEntry,
} from '../../coordination/object-store/bucket-state.ts'
import { conflictText } from '../../coordination/object-store/bucket-status.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import type { UpdateBucketRequest } from '../../protocol/extensions/bucket.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { updateBucketCommand } from '../controller/commands/object-store-commands.ts'
import { BackupError, RetryableBackupError } from './errors.ts'
import type { StoreServices } from './services.ts'

const APPLY_POLL_MS = 5
const APPLY_WAIT_MS_MAX = 5_000
/** Keeps a metadata batch small. */
const CHANGES_PER_REQUEST_MAX = 1_000
const RETRYABLE_CODES: readonly number[] = [errorCode.INVALID_UPDATE_VERSION, errorCode.REQUEST_TIMED_OUT]

/** Null is an entry's absence. */
export type EntryValues = { readonly [Name in keyof BucketEntries]?: BucketEntries[Name] | null }

export interface BucketChanges extends Partial<Omit<UpdateBucketRequest, 'expected' | 'entries'>> {
  readonly expected?: EntryValues
  readonly entries?: EntryValues
}

function encodeEntries(entries: EntryValues = {}): UpdateBucketRequest['entries'] {
  return Object.entries(entries).map(([name, value]) => ({
    name,
    value: value === null ? null : JSON.stringify(value),
  }))
}

/**
 * Resolves when this broker's image has the changes, and so everything that was committed before the call. Long lists of `tiers`
 * and `deletions` commit in parts, ahead of the entries.
 */
export async function commitBucket(services: StoreServices, changes: BucketChanges): Promise<void> {
  const { leaderId = services.config.nodeId, topics = [] } = changes
  const tiers = [...(changes.tiers ?? [])]
  const deletions = [...(changes.deletions ?? [])]
  // A sweep takes a state without its topic for that of a deleted one.
  const partSize = topics.length > 0 ? Number.POSITIVE_INFINITY : CHANGES_PER_REQUEST_MAX
  for (let isLast = false; !isLast;) {
    isLast = Math.max(tiers.length, deletions.length) <= partSize
    await send(services, {
      leaderId,
      expected: encodeEntries(changes.expected),
      ownerId: changes.ownerId ?? null,
      tiers: tiers.splice(0, partSize),
      deletions: deletions.splice(0, partSize),
      entries: isLast ? encodeEntries(changes.entries) : [],
      topics,
    })
  }
}

/** Commits the entries unless the image has them. Returns whether it did. */
export async function publishEntries(services: StoreServices, entries: EntryValues): Promise<boolean> {
  const { image } = services.quorum
  const isNew = encodeEntries(entries).some(({ name, value }) => encodedEntry(image, name) !== value)
  if (isNew) await commitBucket(services, { entries })
  return isNew
}

/** Stops all deletions of the cluster. A live writer is the more urgent reason, and replaces the other. */
export async function raiseConflict(services: StoreServices, conflict: Conflict): Promise<void> {
  const known = bucketEntry(services.quorum.image, 'conflict')
  if (known?.kind === 'other-writer' || known?.kind === conflict.kind) return
  await commitBucket(services, { leaderId: -1, entries: { conflict } })
  services.world.log.error(`${conflictText(conflict)}. See \`sluice bucket status\`.`)
}

async function send(
  { controller, quorum, world }: StoreServices,
  request: UpdateBucketRequest,
): Promise<void> {
  const {
    errorCode: code,
    errorMessage,
    endOffset = 0,
  } = await controller.call(updateBucketCommand, 0, request)
  if (code !== errorCode.NONE) {
    const message = errorMessage ?? errorName(code)
    throw RETRYABLE_CODES.includes(code) ? new RetryableBackupError(message) : new BackupError(code, message)
  }

  const deadlineMs = world.clock.monotonicMs() + APPLY_WAIT_MS_MAX
  while (quorum.appliedOffset < endOffset) {
    if (world.clock.monotonicMs() > deadlineMs)
      throw new RetryableBackupError("The broker's metadata is stale")
    await pause(world.clock, APPLY_POLL_MS)
  }
}
