/** What a member with delayed commits has committed and fetched, and what a crash may cost it. */

export const COMMIT_DELAY_MS = 400

export interface DelayedCommits {
  readonly commits: {
    readonly offset: number
    readonly invokedMs: number
    readonly acknowledgedMs: number | null
  }[]
  /** `foundIndex` is the index of the commit that OffsetFetch returned, or -1. `commitCount` commits were sent before it. */
  readonly fetches: { readonly foundIndex: number; readonly commitCount: number }[]
}

/** The acknowledged commits that a coordinator loses span at most the delay, and their loss skips no record. */
export function delayedCommitsOnlyRepeat({ commits, fetches }: DelayedCommits): string[] {
  return fetches.flatMap(({ foundIndex, commitCount }, index) => {
    const firstIndex = Math.max(foundIndex + 1, fetches[index - 1]?.commitCount ?? 0)
    const lost = commits
      .slice(firstIndex, commitCount)
      .filter(({ acknowledgedMs }) => acknowledgedMs !== null)
    const [first] = lost
    const last = lost.at(-1)
    if (first === undefined || last === undefined) return []

    const found = commits[foundIndex]
    if (found === undefined || lost.some(({ offset }) => offset < found.offset))
      return [`The group lost its commit of ${last.offset}, and would start at ${found?.offset ?? 'the end'}`]
    const spanMs = last.invokedMs - (first.acknowledgedMs as number)
    return spanMs > COMMIT_DELAY_MS
      ? [`The group lost the commits of ${spanMs} ms, up to ${last.invokedMs} ms`]
      : []
  })
}
