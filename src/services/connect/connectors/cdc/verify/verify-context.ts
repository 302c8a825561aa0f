/** What the parts of one verification share. */

import type {
  VerificationRequest,
  VerificationResult,
} from '../../../../../admin-tools/connector-verification.ts'
import type { TaskContext } from '../../../api/index.ts'
import type { RecordCodec } from '../../../api/verification.ts'
import type { CommonConfig } from '../common/config.ts'
import type { Ledger } from '../common/ledger.ts'
import type { LiveStream } from '../common/live-stream.ts'
import type { PollGate } from '../common/poll-gate.ts'

export interface VerifyContext {
  readonly config: CommonConfig
  readonly context: TaskContext
  readonly codec: RecordCodec
  readonly ledger: Ledger
  readonly gate: PollGate
  readonly stream: LiveStream
  readonly request: VerificationRequest
  readonly result: VerificationResult
  /** Aborts when the verification is cancelled, or the stream ends. */
  readonly signal: AbortSignal
}

const NOTES_MAX = 200
const NOTE_LENGTH_MAX = 400

export function addNote({ result: { notes } }: VerifyContext, text: string): void {
  const note = text.slice(0, NOTE_LENGTH_MAX)
  if (notes.length < NOTES_MAX && !notes.includes(note)) notes.push(note)
}
