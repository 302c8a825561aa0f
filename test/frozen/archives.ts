/** The archives in `data`. Each has the data directories `1`, `2` and `3` of a stopped cluster, and a manifest. */
import { join } from 'node:path'
import {
  EIGHTH_RELEASE,
  FIFTH_RELEASE,
  FIRST_RELEASE,
  FOURTH_RELEASE,
  isBefore,
  NINTH_RELEASE,
  SECOND_RELEASE,
  SEVENTH_RELEASE,
  SIXTH_RELEASE,
  THIRD_RELEASE,
} from '../support/releases.ts'

export const NODES = [1, 2, 3]
export const MANIFEST = 'manifest.json'

/** The release that filled each cluster, and any other that ran it last. No operator has finalized a feature level. */
export const ARCHIVES: Record<string, string[]> = {
  '0.1.0-first': [FIRST_RELEASE],
  '0.1.0': [SECOND_RELEASE],
  '0.2.0': [THIRD_RELEASE],
  '0.3.0': [FOURTH_RELEASE],
  '0.4.0': [FIFTH_RELEASE],
  '0.5.0': [SIXTH_RELEASE],
  '0.6.0': [SEVENTH_RELEASE],
  '0.6.0-unfinalized': [THIRD_RELEASE, SEVENTH_RELEASE],
  '0.7.0': [EIGHTH_RELEASE],
  '0.8.0': [NINTH_RELEASE],
}

/** The archives whose release has the journal, and has finalized its level. */
export const JOURNALED = Object.keys(ARCHIVES).filter(
  (name) => ![FIRST_RELEASE, SECOND_RELEASE, THIRD_RELEASE].includes(ARCHIVES[name][0]),
)

/** The archives with a paused group, and with a group that has read without a commit. */
export const WITH_GROUP_STATE = Object.keys(ARCHIVES).filter(
  (name) => !isBefore(ARCHIVES[name][0], NINTH_RELEASE),
)

export function archivePath(name: string): string {
  return join(import.meta.dirname, 'data', `${name}.tar.gz`)
}
