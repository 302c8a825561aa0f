/** The transaction invariants by name. */
import type { History } from '../../history.ts'
import { atomicTransactions } from './atomic-transactions.ts'
import { exactlyOnceProcessing } from './exactly-once-processing.ts'
import { noAbortedTransactionReads } from './no-aborted-transaction-reads.ts'
import { noCircularInformationFlow } from './no-circular-information-flow.ts'
import { noHangingTransactions } from './no-hanging-transactions.ts'
import { noPrecommittedReads } from './no-precommitted-reads.ts'
import { oneMarkerPerTransaction } from './one-marker-per-transaction.ts'
import { outcomesAreFinal } from './outcomes-are-final.ts'
import { zombiesAreFenced } from './zombies-are-fenced.ts'

export const transactionInvariants: Readonly<Record<string, (history: History) => string[]>> = {
  'no reads of aborted transactions': noAbortedTransactionReads,
  'no precommitted reads': noPrecommittedReads,
  'transactions are atomic': atomicTransactions,
  'no circular information flow': noCircularInformationFlow,
  'one marker per transaction': oneMarkerPerTransaction,
  'no hanging transactions': noHangingTransactions,
  'zombies are fenced': zombiesAreFenced,
  'transaction outcomes are final': outcomesAreFinal,
  'exactly-once processing': exactlyOnceProcessing,
}
