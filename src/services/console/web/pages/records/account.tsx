/** The words for the records that a page, a search or an export does not have. */
import type { RecordAccount, ScanProgress } from '../../../api/records.ts'
import type { TopicSummary } from '../../../api/views.ts'
import { count, countOf, localTime } from '../../lib/format.ts'
import { Notice } from '../../ui/states.tsx'

/** One phrase for each reason why records cannot be read yet. */
export function waitingPhrases({ heldCount, delayedCount, nextDueMs }: RecordAccount): string[] {
  const next = nextDueMs === null ? '' : `, the next at ${localTime(nextDueMs).slice(0, 19)}`
  return [
    ...(delayedCount > 0 ? [`${count(delayedCount)} not due yet${next}`] : []),
    ...(heldCount > 0 ? [`${count(heldCount)} held back by an open transaction`] : []),
  ]
}

/** `isBrief` fits a table's cell. */
export function RecordCount({
  topic: { recordCount, account },
  isBrief,
}: {
  readonly topic: TopicSummary
  readonly isBrief?: boolean
}) {
  const { delayedCount, heldCount } = account
  const whole = waitingPhrases(account).join(' · ')
  const brief = [
    delayedCount && `${count(delayedCount)} not due`,
    heldCount && `${count(heldCount)} held back`,
  ]
  return (
    <>
      {count(recordCount)}
      {whole !== '' && (
        <small className="waiting-records" title={whole}>
          {` + ${isBrief ? brief.filter(Boolean).join(', ') : whole}`}
        </small>
      )}
    </>
  )
}

/** What a scan has left out, although it may have matched. */
export function Omissions({ progress }: { readonly progress: ScanProgress }) {
  const { offlinePartitions, deletedCount, undecodedCount, firstUndecoded, failedCount, firstFailure } =
    progress
  return (
    <>
      {offlinePartitions.length > 0 && (
        <Notice tone="warning">
          These partitions are offline, so their records are missing: {offlinePartitions.join(', ')}
        </Notice>
      )}
      {deletedCount > 0 && (
        <Notice tone="warning">
          Left out: {countOf(deletedCount, 'record')} that the topic has deleted meanwhile.
        </Notice>
      )}
      {undecodedCount > 0 && (
        <Notice tone="warning">
          {countOf(undecodedCount, 'record')} could not be decoded, so a match may have been missed.{' '}
          {firstUndecoded}
        </Notice>
      )}
      {failedCount > 0 && (
        <Notice tone="info">
          The filter failed on {countOf(failedCount, 'record')}, which do not match. The first error:{' '}
          {firstFailure}
        </Notice>
      )}
    </>
  )
}
