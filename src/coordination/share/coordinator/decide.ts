/**
 * The decisions of a share coordinator. A command concerns one share partition.
 *
 * Two epochs fence stale writers. A partition leader's read stores its leader epoch, which fences earlier leaders.
 * Initializing stores a state epoch, which fences earlier deletions and every leader that read the state before.
 */
import { errorMessage } from '../../../protocol/error-messages.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { ShareStateRecord } from '../../../protocol/stored/share-state.ts'
import type { MetadataImage } from '../../metadata/image/image.ts'
import {
  type SharePartitionId,
  type ShareState,
  type ShareStates,
  type StateUpdate,
  type StoredShareState,
  sharePartitionKey,
  snapshotRecord,
  tombstone,
  UNSET,
  updated,
  updateRecord,
} from './state.ts'

export type ShareStateCommand = { readonly id: SharePartitionId } & (
  | { readonly type: 'initialize'; readonly stateEpoch: number; readonly startOffset: number }
  | { readonly type: 'read'; readonly leaderEpoch: number }
  | { readonly type: 'read-summary' }
  | ({ readonly type: 'write' } & ShareState)
  /** Kafka and older brokers send no epoch. */
  | { readonly type: 'delete'; readonly stateEpoch?: number }
)

/** Deletes the state of deleted topics, and renews the snapshots taken up to `coldMs` so that they pin no old records. */
export interface CleanUpEvent {
  readonly type: 'clean-up'
  readonly coldMs: number
}

/** Only reads return a state. */
export interface ShareStateResult extends ShareState {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export interface ShareCoordinatorContext {
  readonly nowMs: number
  readonly image: MetadataImage
  readonly updatesPerSnapshot: number
}

export interface ShareStateDecision {
  readonly records: readonly ShareStateRecord[]
  readonly result: ShareStateResult
}

const SUCCESS: ShareStateResult = {
  errorCode: 0,
  errorMessage: null,
  stateEpoch: 0,
  leaderEpoch: 0,
  startOffset: UNSET,
  deliveryCompleteCount: UNSET,
  stateBatches: [],
}

export function errorResult(code: number, message = errorMessage(code)): ShareStateResult {
  return { ...SUCCESS, errorCode: code, errorMessage: message }
}

export function decide(
  states: ShareStates,
  command: ShareStateCommand,
  context: ShareCoordinatorContext,
): ShareStateDecision {
  const state = states.get(sharePartitionKey(command.id))
  const error = validate(state, command, context.image)
  if (error !== null) return { records: [], result: error }
  if (command.type === 'initialize') return { records: initialize(state, command, context), result: SUCCESS }
  if (state === undefined) return { records: [], result: SUCCESS }
  switch (command.type) {
    case 'write':
      return { records: [write(state, command, context)], result: SUCCESS }
    case 'delete':
      return { records: [tombstone(state.id)], result: SUCCESS }
    case 'read-summary':
      return { records: [], result: { ...SUCCESS, ...state } }
    case 'read': {
      const { leaderEpoch } = command
      const isNewLeader = leaderEpoch > state.leaderEpoch
      const records = isNewLeader ? [write(state, { ...state, leaderEpoch, stateBatches: [] }, context)] : []
      return { records, result: { ...SUCCESS, ...state } }
    }
  }
}

export function cleanUp(
  states: ShareStates,
  { coldMs }: CleanUpEvent,
  { image, nowMs }: ShareCoordinatorContext,
): ShareStateRecord[] {
  const records: ShareStateRecord[] = []
  for (const state of states.values()) {
    if (!image.topics.has(state.id.topicId)) records.push(tombstone(state.id))
    else if (state.snapshotMs <= coldMs) records.push(snapshotRecord(state.id, state, state, nowMs))
  }
  return records
}

function validate(
  state: StoredShareState | undefined,
  command: ShareStateCommand,
  image: MetadataImage,
): ShareStateResult | null {
  const { topicId, partition } = command.id
  if (partition < 0)
    return errorResult(errorCode.INVALID_REQUEST, 'The partition id cannot be a negative number.')
  if (state === undefined && (command.type === 'read' || command.type === 'write'))
    return errorResult(
      errorCode.INVALID_REQUEST,
      `Cannot ${command.type} a share partition that is not initialized.`,
    )
  if (state !== undefined && 'leaderEpoch' in command && isStale(command.leaderEpoch, state.leaderEpoch))
    return errorResult(errorCode.FENCED_LEADER_EPOCH)
  if (
    state !== undefined &&
    'stateEpoch' in command &&
    isStale(command.stateEpoch ?? UNSET, state.stateEpoch)
  )
    return errorResult(errorCode.FENCED_STATE_EPOCH)
  return image.topics.get(topicId)?.partitions.has(partition)
    ? null
    : errorResult(errorCode.UNKNOWN_TOPIC_OR_PARTITION)
}

function isStale(epoch: number, storedEpoch: number): boolean {
  return epoch !== UNSET && epoch < storedEpoch
}

function initialize(
  state: StoredShareState | undefined,
  { id, stateEpoch, startOffset }: Extract<ShareStateCommand, { type: 'initialize' }>,
  { nowMs }: ShareCoordinatorContext,
): ShareStateRecord[] {
  // A retry may arrive after consumers have begun. Resetting the state again would redeliver or skip records.
  if (state?.stateEpoch === stateEpoch && (startOffset === UNSET || startOffset === 0)) return []
  const deliveryCompleteCount = startOffset === UNSET ? UNSET : 0
  const initial = { stateEpoch, leaderEpoch: UNSET, startOffset, deliveryCompleteCount, stateBatches: [] }
  return [snapshotRecord(id, initial, state, nowMs)]
}

function write(
  state: StoredShareState,
  update: StateUpdate,
  context: ShareCoordinatorContext,
): ShareStateRecord {
  if (state.updatesSinceSnapshot < context.updatesPerSnapshot) return updateRecord(state, update)
  return snapshotRecord(state.id, { ...state, ...updated(state, update) }, state, context.nowMs)
}
