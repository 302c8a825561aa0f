/** What an instance reports to `onEvent`. */
import type { LossReason } from '../tasks/drops.ts'
import type { RecordSource } from '../topology/graph.ts'

export type StreamsState = 'created' | 'rebalancing' | 'restoring' | 'running' | 'stopped'

/** A task, or the instance, has work and does not advance. Nothing is lost meanwhile. */
export interface Problem extends Partial<RecordSource> {
  /** `halted` needs a change of the record's policy or of the set-up. `stalled` may pass by itself. */
  readonly kind: 'halted' | 'stalled'
  /** Null for the instance as a whole. */
  readonly task: string | null
  readonly message: string
  /** Absent if it is only waiting. */
  readonly error?: Error
}

export type WarningKind =
  | 'input-lost'
  | 'offsets-lost'
  | 'topic-changed'
  | 'future-timestamp'
  | 'durability'
  | 'records-dropped'
  | 'misplaced-key'

/** The application goes on, but its results or its state may be incomplete, or it lacks a resource. */
export interface Warning extends Partial<RecordSource> {
  readonly kind: WarningKind
  readonly message: string
  /** Where an input continues, in place of `offset`. */
  readonly nextOffset?: number
  /** Why records were dropped, and how many by this instance's tasks since the application first started. The position is the last one's. */
  readonly reason?: LossReason
  readonly count?: number
}

export type StreamsEvent =
  | { readonly type: 'state'; readonly state: StreamsState }
  | { readonly type: 'assigned'; readonly active: readonly string[]; readonly standby: readonly string[] }
  /** About once a second while a store restores, and when it has finished. */
  | {
      readonly type: 'restore'
      readonly store: string
      readonly partition: number
      readonly offset: number
      readonly endOffset: number
    }
  /** Local state was unusable, and is rebuilt from the changelog. */
  | {
      readonly type: 'state-discarded'
      readonly store: string
      readonly partition: number
      readonly reason: string
    }
  /** Uncommitted work was dropped, and is repeated. */
  | { readonly type: 'retry'; readonly error: Error }
  /** When a problem starts, or its reason changes. */
  | ({ readonly type: 'problem' } & Problem)
  | { readonly type: 'recovered'; readonly task: string | null }
  | ({ readonly type: 'warning' } & Warning)
