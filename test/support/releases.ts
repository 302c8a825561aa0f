/** Builds earlier releases from git history, for the tests of upgrades. */
import { mkdirSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { executeSync } from './processes.ts'

/** Both call themselves 0.1.0. Only the second has the services. */
export const FIRST_RELEASE = 'e1ed427'
export const SECOND_RELEASE = '0710a407'
/** 0.2.0, which added backups and tiered storage. */
export const THIRD_RELEASE = 'd4dd6d76'
/** 0.3.0, which added the journal. */
export const FOURTH_RELEASE = '2801d8fb'

export const RELEASES_WITH_SERVICES = [SECOND_RELEASE, THIRD_RELEASE]

const ROOT = resolve(import.meta.dirname, '../..')

/**
 * Builds the release in `parent/COMMIT`, and returns that directory. It has `bin/sluice.js`, `dist` and `src`. It shares this
 * checkout's packages, which is why `@fastify/swagger` is a development dependency.
 */
export function buildRelease(commit: string, parent: string): string {
  const directory = join(parent, commit)
  const archive = `${directory}.tar`
  try {
    executeSync(['git', 'archive', '--output', archive, commit], { cwd: ROOT })
  } catch (cause) {
    const advice = 'Run this test in a git clone, after `git fetch --unshallow` if the clone is shallow.'
    throw new Error(`Cannot read commit ${commit} (an earlier release). ${advice}`, { cause })
  }

  mkdirSync(directory)
  executeSync(['tar', 'xf', archive], { cwd: directory })
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'))
  executeSync(['npm', 'run', '--silent', 'build'], { cwd: directory })
  return directory
}
