/** The coordinator rejects an offset commit from an earlier generation. */
import type { History } from '../../history.ts'

export function noStaleGenerationCommits({ commits, joins }: History): string[] {
  return commits.flatMap(({ group, offset, generation, invokedMs, acknowledgedMs }) => {
    if (generation === undefined || acknowledgedMs === Number.POSITIVE_INFINITY) return []
    const later = joins.find(
      (join) =>
        group.startsWith(`${join.group} `) && join.generation > generation && join.endedMs < invokedMs,
    )
    return later === undefined
      ? []
      : [
          `${group} accepted offset ${offset} from generation ${generation} after generation ${later.generation} had begun`,
        ]
  })
}
