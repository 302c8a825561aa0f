/**
 * Validates the sender, offsets and epochs of an incoming message.
 *
 * The node ignores an invalid message without responding. Validation must never throw.
 */
import { raftLimits } from './limits.ts'
import type { EntrySpan, LogEnd, RaftMessage } from './message.ts'

/** The sender according to the message body; null if it names none. */
function claimedSender(message: RaftMessage): number | null {
  switch (message.type) {
    case 'vote-request':
      return message.candidate.id
    case 'vote-response':
      return message.voter.id
    case 'append-response':
    case 'snapshot-response':
    case 'attach':
      return message.replica.id
    case 'append-request':
    case 'snapshot-chunk':
    case 'take-over':
      return message.leaderId
    case 'leader-hint':
      return null
  }
}

function isOffset(offset: number): boolean {
  return Number.isInteger(offset) && offset >= 0 && offset <= raftLimits.offsetMax
}

function isEpoch(epoch: number): boolean {
  return Number.isInteger(epoch) && epoch >= 0 && epoch <= raftLimits.epochMax
}

function isLogEnd(point: LogEnd, epochMax: number): boolean {
  return isOffset(point.endOffset) && isEpoch(point.epoch) && point.epoch <= epochMax
}

/** The spans must follow `previous` without a gap, with epochs that never decrease or exceed the leader's. */
function areValidSpans(previous: LogEnd, spans: readonly EntrySpan[], leaderEpoch: number): boolean {
  let { endOffset, epoch } = previous
  for (const span of spans) {
    if (span.baseOffset !== endOffset || !isOffset(span.endOffset) || span.endOffset <= endOffset)
      return false
    if (!isEpoch(span.epoch) || span.epoch < epoch || span.epoch > leaderEpoch) return false
    endOffset = span.endOffset
    epoch = span.epoch
  }
  return true
}

function hasValidFields(message: RaftMessage): boolean {
  switch (message.type) {
    case 'vote-request':
      return isLogEnd(message.log, message.epoch)
    case 'append-request':
      return (
        isLogEnd(message.previous, message.epoch) &&
        isOffset(message.highWatermark) &&
        isOffset(message.round) &&
        areValidSpans(message.previous, message.spans, message.epoch)
      )
    case 'append-response':
      if (!isOffset(message.round)) return false
      return message.outcome.kind === 'accepted'
        ? isOffset(message.outcome.endOffset)
        : isLogEnd(message.outcome.log, message.epoch)
    case 'snapshot-chunk':
      return isLogEnd(message.snapshot, message.epoch) && isOffset(message.position)
    case 'snapshot-response':
      return isLogEnd(message.snapshot, message.epoch) && isOffset(message.nextPosition)
    case 'attach':
      return isLogEnd(message.log, message.epoch)
    case 'vote-response':
    case 'leader-hint':
    case 'take-over':
      return true
  }
}

export function isValidMessage(selfId: number, from: number, message: RaftMessage): boolean {
  const sender = claimedSender(message)
  if (from === selfId || (sender !== null && sender !== from)) return false
  return isEpoch(message.epoch) && hasValidFields(message)
}
