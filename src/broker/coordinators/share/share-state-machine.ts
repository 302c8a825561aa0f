/** Adapts the logic in `coordination/share/coordinator` and the `__share_group_state` record format to the coordinator runtime. */
import {
  type CleanUpEvent,
  cleanUp,
  decide,
  errorResult,
  type ShareCoordinatorContext,
  type ShareStateCommand,
  type ShareStateResult,
} from '../../../coordination/share/coordinator/decide.ts'
import {
  applyRecord,
  emptyShareStates,
  type ShareStates,
} from '../../../coordination/share/coordinator/state.ts'
import {
  decodeShareStateRecord,
  encodeShareStateRecord,
  type ShareStateRecord,
} from '../../../protocol/stored/share-state.ts'
import type {
  Decision,
  LoadedRecord,
  Replayer,
  ReplayResult,
  StateMachine,
} from '../runtime/state-machine.ts'

export interface ShareTypes {
  readonly state: ShareStates
  readonly request: { readonly token: number; readonly command: ShareStateCommand }
  readonly event: CleanUpEvent
  readonly reply: { readonly token: number; readonly result: ShareStateResult }
  readonly record: ShareStateRecord
  readonly decision: Decision<ShareStateRecord, this['reply'], CleanUpEvent>
}

/** Skips records of an unknown type, as Kafka does: a later Kafka version wrote them. */
function replay(state: ShareStates, { key, value, offset }: LoadedRecord): ReplayResult<ShareStates> {
  const record = decodeShareStateRecord(key, value)
  if (record.ok) return { ok: true, state: applyRecord(state, record.value, Number(offset)), skipped: null }
  const { reason, message } = record.error
  return reason === 'unknown-type' ? { ok: true, state, skipped: message } : { ok: false, reason: message }
}

export const shareReplayer: Replayer<ShareStates> = {
  emptyState: emptyShareStates,
  replay,
  replayTransactionEnd: (state) => state,
}

export function shareStateMachine(context: () => ShareCoordinatorContext): StateMachine<ShareTypes> {
  return {
    name: 'share',
    ...shareReplayer,
    decide(state, input) {
      if (!('token' in input)) return { records: cleanUp(state, input, context()), replies: [], timers: [] }
      const { records, result } = decide(state, input.command, context())
      return { records, replies: [{ token: input.token, result }], timers: [] }
    },
    apply: (state, { records }, baseOffset) =>
      records.reduce((next, record, index) => applyRecord(next, record, Number(baseOffset) + index), state),
    encode: (record) => encodeShareStateRecord(record),
    timersAfterLoad: () => [],
    errorReply: ({ token }, code) => ({ token, result: errorResult(code) }),
  }
}
