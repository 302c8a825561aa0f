/** The immutable state of a share coordinator, and how the records of `__share_group_state` change it. */
import type { ShareStateRecord } from '../../../protocol/stored/share-state.ts'
import { OrderedMap } from '../../ordered-map.ts'
import { fromWireBatch, mergeBatches, type StateBatch, toOffset, toWireBatch } from '../state-batches.ts'

export const SHARE_STATE_TOPIC = '__share_group_state'

/** In a request, an epoch or offset that is not given. As a start offset, `share.auto.offset.reset` applies. */
export const UNSET = -1

export interface SharePartitionId {
  readonly groupId: string
  readonly topicId: string
  readonly partition: number
}

/** Kafka's coordinator key. Its hash selects the partition of `__share_group_state`. */
export function sharePartitionKey({ groupId, topicId, partition }: SharePartitionId): string {
  return `${groupId}:${topicId}:${partition}`
}

export interface StateUpdate {
  readonly leaderEpoch: number
  readonly startOffset: number
  /** Records at or above the start offset that are acknowledged or archived. Lag excludes them. */
  readonly deliveryCompleteCount: number
  readonly stateBatches: readonly StateBatch[]
}

export interface ShareState extends StateUpdate {
  /** Raised by the group coordinator when it resets the share partition. */
  readonly stateEpoch: number
}

export interface StoredShareState extends ShareState {
  readonly id: SharePartitionId
  readonly snapshotEpoch: number
  readonly createdMs: number
  readonly snapshotMs: number
  /** The offset of the latest snapshot record. Earlier records of this share partition are redundant. */
  readonly snapshotOffset: number
  readonly updatesSinceSnapshot: number
}

/** Keyed by `sharePartitionKey`. */
export type ShareStates = OrderedMap<string, StoredShareState>

export const emptyShareStates: ShareStates = OrderedMap.empty()

/** The start offset and the leader epoch never decrease, so that a delayed write is harmless. */
export function updated(state: StateUpdate, update: StateUpdate): StateUpdate {
  const startOffset = Math.max(state.startOffset, update.startOffset)
  return {
    leaderEpoch: Math.max(state.leaderEpoch, update.leaderEpoch),
    startOffset,
    deliveryCompleteCount: (update.startOffset < startOffset ? state : update).deliveryCompleteCount,
    stateBatches: mergeBatches(state.stateBatches, update.stateBatches, startOffset),
  }
}

export function applyRecord(states: ShareStates, record: ShareStateRecord, offset: number): ShareStates {
  const key = sharePartitionKey(record.key)
  if (record.value === null) return states.without(key)
  const update: StateUpdate = {
    leaderEpoch: record.value.leaderEpoch,
    startOffset: toOffset(record.value.startOffset),
    deliveryCompleteCount: record.value.deliveryCompleteCount,
    stateBatches: record.value.stateBatches.map(fromWireBatch),
  }
  if (record.type === 'ShareSnapshot')
    return states.with(key, {
      ...update,
      id: record.key,
      stateEpoch: record.value.stateEpoch,
      snapshotEpoch: record.value.snapshotEpoch,
      createdMs: Number(record.value.createTimestamp),
      snapshotMs: Number(record.value.writeTimestamp),
      snapshotOffset: offset,
      updatesSinceSnapshot: 0,
    })
  const state = states.get(key)
  // Pruning removed this update's snapshot, so a later snapshot or a tombstone follows.
  if (state === undefined) return states
  const updatesSinceSnapshot = state.updatesSinceSnapshot + 1
  return states.with(key, { ...state, ...updated(state, update), updatesSinceSnapshot })
}

export function snapshotRecord(
  id: SharePartitionId,
  state: ShareState,
  previous: StoredShareState | undefined,
  nowMs: number,
): ShareStateRecord {
  const value = {
    ...updateValue(state, previous === undefined ? 0 : (previous.snapshotEpoch + 1) | 0),
    stateEpoch: state.stateEpoch,
    createTimestamp: BigInt(Math.floor(previous?.createdMs ?? nowMs)),
    writeTimestamp: BigInt(Math.floor(nowMs)),
  }
  return { type: 'ShareSnapshot', key: id, value }
}

export function updateRecord(state: StoredShareState, update: StateUpdate): ShareStateRecord {
  return { type: 'ShareUpdate', key: state.id, value: updateValue(update, state.snapshotEpoch) }
}

export function tombstone(id: SharePartitionId): ShareStateRecord {
  return { type: 'ShareSnapshot', key: id, value: null }
}

function updateValue(update: StateUpdate, snapshotEpoch: number) {
  return {
    snapshotEpoch,
    leaderEpoch: update.leaderEpoch,
    startOffset: BigInt(update.startOffset),
    deliveryCompleteCount: update.deliveryCompleteCount,
    stateBatches: update.stateBatches.map(toWireBatch),
  }
}

/** The log can be deleted below this offset once the state has committed. */
export function firstNeededOffset(states: ShareStates, logEndOffset: number): number {
  let offset = logEndOffset
  for (const { snapshotOffset } of states.values()) offset = Math.min(offset, snapshotOffset)
  return offset
}
