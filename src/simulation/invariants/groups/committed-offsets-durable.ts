/**
 * OffsetFetch returns an offset that the group committed, and none older than the last acknowledged commit.
 */
import type { History } from '../../history.ts'

export function committedOffsetsDurable({ commits, offsetReads }: History): string[] {
  return offsetReads.flatMap(({ group, offset, invokedMs }) => {
    const ofGroup = commits.filter((commit) => commit.group === group)
    const least = Math.max(
      -1,
      ...ofGroup.filter(({ acknowledgedMs }) => acknowledgedMs <= invokedMs).map((commit) => commit.offset),
    )
    if (offset < least)
      return [`${group} fetched offset ${offset} after the commit of ${least} was acknowledged`]
    if (offset >= 0 && !ofGroup.some((commit) => commit.offset === offset))
      return [`${group} fetched offset ${offset}, which it never committed`]
    return []
  })
}
