/** Prints the files of the nightly suite that `.ci/run` adds because their own files have changed, one per line. */
import { resolve } from 'node:path'
import { executeSync } from './processes.ts'
import { LAST_RELEASE } from './releases.ts'
import { nightlyTestsOf } from './suites.ts'

const DAY_S = 86_400
/** A commit on which these tests have passed. Raise it after a day with many changes, which would not fit into CI's time limit. */
const LAST_PASSED = '43691016'

/**
 * The uncommitted changes, and those of the day up to the last commit. A nightly run has covered older changes. The day ends
 * at the commit's time, so that a commit always selects the same files. The changes up to each commit of `bases` do not count.
 */
export function recentChanges(checkout: string, ...bases: string[]): string[] {
  const git = (...args: string[]) =>
    executeSync(['git', ...args], { cwd: checkout })
      .split('\n')
      .filter(Boolean)
  const since = Number(git('log', '-1', '--format=%ct')[0]) - DAY_S
  const commits = ['--ignore-missing', `--max-age=${since}`, 'HEAD', '--not', ...bases]
  return [
    // A merge counts with all the changes of its branch, however old they are.
    ...git('log', '--first-parent', '--name-only', '--format=', ...commits, '--'),
    ...git('diff', '--name-only', 'HEAD'),
    ...git('ls-files', '--others', '--exclude-standard'),
  ]
}

if (import.meta.main) {
  const changes = recentChanges(resolve(import.meta.dirname, '../..'), LAST_RELEASE, LAST_PASSED)
  for (const file of nightlyTestsOf(changes)) console.log(file)
}
