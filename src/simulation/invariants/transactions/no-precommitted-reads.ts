/**
 * A read_committed consumer never receives a record before its producer has requested the commit, not even in the
 * producer's own process (Jepsen's precommitted read).
 */
import type { History } from '../../history.ts'
import { writersByLabel } from './outcomes.ts'

export function noPrecommittedReads({ transactional }: History): string[] {
  const writers = writersByLabel(transactional)
  return transactional.reads.flatMap(({ reader, label, atMs }) => {
    // A transaction that never requested its end, or requested an abort, is checked as an aborted one.
    const [end] = writers.get(label)?.ends ?? []
    return end?.isCommit === true && atMs < end.invokedMs
      ? [`${reader} read ${label} at ${atMs} ms, but its commit was requested at ${end.invokedMs} ms`]
      : []
  })
}
