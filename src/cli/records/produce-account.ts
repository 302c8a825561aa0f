/** What `produce` says when it ends early: the records that are stored, those that are not, and where to resume. */
import { mayBeStored } from '../../admin-tools/records/import.ts'
import { rangesText } from '../../formats/amounts.ts'
import { countOf } from '../output.ts'
import type { BatchSender } from './batch-sender.ts'
import type { RecordInput } from './record-input.ts'

/**
 * Batches to different partitions fail independently, so stored records can follow a missing one. The resumption
 * starts at the first missing record, which repeats those but also keeps the last value of each key last.
 */
export function produceAccount({ unit, resumePosition }: RecordInput, sender: BatchSender): string[] {
  const { failures, pendingPositions, sentCount } = sender
  const unsent = failures.filter(({ error }) => !mayBeStored(error)).map(({ position }) => position)
  const unconfirmed = [
    ...failures.filter(({ error }) => mayBeStored(error)).map(({ position }) => position),
    ...pendingPositions,
  ]
  const missing = [...unsent, ...unconfirmed]
  // At a forced exit, the record at `resumePosition` may be in flight too.
  const next = Math.max(resumePosition, sender.lastPosition + 1)
  const first = missing.reduce((a, b) => Math.min(a, b), next)

  const sentences = [
    `${countOf(sentCount, 'record')} sent.`,
    ...(unsent.length > 0 ? [`Not sent: ${unit} ${rangesText(unsent)}.`] : []),
    ...(unconfirmed.length > 0 ? [`Not confirmed: ${unit} ${rangesText(unconfirmed)}.`] : []),
    `To resume at ${unit} ${first}, use --skip ${first - 1}.`,
  ]
  if (missing.length === 0) return [sentences.join(' ')]
  const repeats = unconfirmed.length > 0 || next - first > missing.length
  return [
    sentences.join(' '),
    `${repeats ? `That can repeat stored records up to ${unit} ${next - 1}. ` : ''}To go on without the listed ${unit}s instead, use --skip ${next - 1}.`,
  ]
}
