/** The share group invariants by name. */
import type { History } from '../../history.ts'
import { acceptancesAreFinal } from './acceptances-are-final.ts'
import { everyRecordCompletes } from './every-record-completes.ts'
import { oneHolderAtATime } from './one-holder-at-a-time.ts'

export const shareInvariants: Readonly<Record<string, (history: History) => string[]>> = {
  'a record has one holder at a time': oneHolderAtATime,
  'a confirmed acceptance is never redelivered': acceptancesAreFinal,
  'every record ends accepted or archived': everyRecordCompletes,
}
