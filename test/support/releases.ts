/** Builds earlier releases from git history, for the tests of upgrades. */
import { existsSync, mkdirSync, renameSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { executeSync } from './processes.ts'

/** Both call themselves 0.1.0. Only the second has the services. */
export const FIRST_RELEASE = 'e1ed427'
export const SECOND_RELEASE = '0710a407'
/** 0.2.0, which added backups and tiered storage. */
export const THIRD_RELEASE = 'd4dd6d76'
/** 0.3.0, which added the journal. */
export const FOURTH_RELEASE = '2801d8fb'
/** 0.4.0, which added synced epochs. */
export const FIFTH_RELEASE = 'd6dd32f4'
/** 0.5.0, which added gateways. */
export const SIXTH_RELEASE = '3cd3e2e8'
/** 0.6.0, which added shared addresses. */
export const SEVENTH_RELEASE = 'aac77c68'
/** 0.7.0, which added start tickets and delayed delivery. */
export const EIGHTH_RELEASE = 'b9f5c898'
/** 0.8.0, which added read positions and pauses of groups. */
export const NINTH_RELEASE = '61cf6e84'

const RELEASES = [
  FIRST_RELEASE,
  SECOND_RELEASE,
  THIRD_RELEASE,
  FOURTH_RELEASE,
  FIFTH_RELEASE,
  SIXTH_RELEASE,
  SEVENTH_RELEASE,
  EIGHTH_RELEASE,
  NINTH_RELEASE,
]
export const LAST_RELEASE = RELEASES.at(-1)
export const RELEASE_BEFORE_LAST = RELEASES.at(-2)

export function isBefore(release: string, later: string): boolean {
  return RELEASES.indexOf(release) < RELEASES.indexOf(later)
}

/** Those of `releases` that the running suite tests: `nightly` has the releases before the last, and `integration` the last. */
export function releasesOfSuite(...releases: string[]): string[] {
  const isNightly = process.env.TEST_SUITE === 'nightly'
  return releases.filter((release) => (release === LAST_RELEASE) !== isNightly)
}

/** The running suite's share of `first` and all later releases. */
export function releasesSince(first: string): string[] {
  return releasesOfSuite(...RELEASES.slice(RELEASES.indexOf(first)))
}

const ROOT = resolve(import.meta.dirname, '../..')
/** `npm ci` empties it, and so no build outlives the packages that it was made with. */
const CACHE = join(ROOT, 'node_modules/.cache/releases')

/**
 * Builds the release in `parent/COMMIT`, and returns that directory. It has `bin/sluice.js`, `dist` and `src`. It shares this
 * checkout's packages, which is why `@fastify/swagger` is a development dependency.
 */
export function buildRelease(commit: string, parent: string): string {
  const directory = join(parent, commit)
  const cached = join(CACHE, `${commit}.tar`)
  const isCached = existsSync(cached)
  mkdirSync(directory)
  executeSync(['tar', 'xf', isCached ? cached : archiveSource(commit, parent)], { cwd: directory })
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'))
  if (isCached) return directory

  executeSync(['npm', 'run', '--silent', 'build'], { cwd: directory })
  // Another test may be building the same release.
  const partial = `${cached}.${process.pid}`
  mkdirSync(CACHE, { recursive: true })
  executeSync(['tar', 'cf', partial, '--exclude', './node_modules', '.'], { cwd: directory })
  renameSync(partial, cached)
  return directory
}

function archiveSource(commit: string, parent: string): string {
  const archive = join(parent, `${commit}.tar`)
  try {
    executeSync(['git', 'archive', '--output', archive, commit], { cwd: ROOT })
  } catch (cause) {
    const advice = 'Run this test in a git clone, after `git fetch --unshallow` if the clone is shallow.'
    throw new Error(`Cannot read commit ${commit} (an earlier release). ${advice}`, { cause })
  }
  return archive
}
