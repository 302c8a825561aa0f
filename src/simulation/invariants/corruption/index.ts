/** The invariants about altered bytes. They need no final state, since a cluster that breaks one may never recover. */

import { lastCopySurvives } from './last-copy-survives.ts'
import { noAlteredReads } from './no-altered-reads.ts'
import { noFalseReports } from './no-false-reports.ts'

export const corruptionInvariants = {
  'a committed record with one intact copy is never lost': lastCopySurvives,
  'no consumer receives altered bytes': noAlteredReads,
  'no false reports of corruption': noFalseReports,
}
