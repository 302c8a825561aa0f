/**
 * The contract between the coordinator runtime and the logic that it hosts.
 *
 * `decide` changes nothing. The runtime appends the decision's records, calls `apply`, updates the timers, and sends
 * the replies once everything appended so far has committed. After a load, the state comes from `replay` alone.
 */

/** The types of one kind of coordinator. */
export interface CoordinatorTypes {
  readonly state: unknown
  /** A command that a client request waits on. The runtime assigns the token. */
  readonly request: { readonly token: number }
  /** A command with no client behind it, such as an expired timer. */
  readonly event: unknown
  /** Completes the pending request that has the same token. */
  readonly reply: { readonly token: number }
  readonly record: unknown
  readonly decision: Decision<this['record'], this['reply'], this['event']>
}

export interface Decision<Record, Reply, Event> {
  readonly records: readonly Record[]
  /** May complete any pending request, not only the one that caused the decision. */
  readonly replies: readonly Reply[]
  readonly timers: readonly TimerChange<Event>[]
  /**
   * Lets the runtime reply first, and store the records within this time. A crash may then lose them, and a later record with the
   * same key may replace one. The decision must have no effects, and `apply` receives its records one by one.
   */
  readonly writeDelayMs?: number
}

/** Setting a timer replaces the timer with the same key, unless `keepsExisting` is set. */
export type TimerChange<Event> =
  | {
      readonly type: 'set'
      readonly key: string
      readonly delayMs: number
      readonly command: Event
      readonly keepsExisting?: true
    }
  | { readonly type: 'cancel'; readonly key: string }

export interface EncodedRecord {
  readonly key: Buffer
  /** Null for a tombstone. */
  readonly value: Buffer | null
}

export interface LoadedRecord extends EncodedRecord {
  readonly offset: bigint
  /** -1 unless a transaction wrote the record. */
  readonly producerId: bigint
}

/** `skipped` names the type of a record that the state machine ignored. An error aborts the load. */
export type ReplayResult<State> =
  | { readonly ok: true; readonly state: State; readonly skipped: string | null }
  | { readonly ok: false; readonly reason: string }

/** Rebuilds the state from the log. */
export interface Replayer<State> {
  readonly emptyState: State
  replay(state: State, record: LoadedRecord): ReplayResult<State>
  replayTransactionEnd(state: State, producerId: bigint, committed: boolean): State
}

/** What an effect may do with the coordinator that started it. */
export interface EffectHost<Event> {
  /** The leader epoch of the coordinator's partition. */
  readonly coordinatorEpoch: number
  /** False once the coordinator has resigned or reloaded. The effect should then stop. */
  isActive(): boolean
  /**
   * Reports the effect's result. The coordinator retries the event until its records are appended, and drops it once
   * `isActive` is false.
   */
  submit(event: Event): void
}

export type Effect<Event> = (host: EffectHost<Event>) => void

export interface StateMachine<T extends CoordinatorTypes> extends Replayer<T['state']> {
  /** Names the coordinator in log lines, as in "the group coordinator". */
  readonly name: string
  decide(state: T['state'], command: T['request'] | T['event']): T['decision']
  /** `baseOffset` is the offset of the decision's first record. */
  apply(state: T['state'], decision: T['decision'], baseOffset: bigint): T['state']
  encode(record: T['record']): EncodedRecord
  timersAfterLoad(state: T['state']): readonly TimerChange<T['event']>[]
  errorReply(request: T['request'], errorCode: number): T['reply']
  /** True if the decision's replies depend on nothing in the log, so that they need not wait for a commit. */
  repliesImmediately?(decision: T['decision']): boolean
  /**
   * Work outside the log that starts once the decision has committed, however long that takes. An unload cancels it, so
   * `timersAfterLoad` must restart whatever the log shows to be unfinished.
   */
  effectsOf?(decision: T['decision']): readonly Effect<T['event']>[]
  /** Sees each applied command, for logs and history. The change may not have committed. */
  observe?(before: T['state'], after: T['state'], command: T['request'] | T['event']): void
  /** Enables `Coordinator.stateAtWindowStart`. States are immutable, so the old ones share most of their memory. */
  readonly keepsRecentStates?: true
}
