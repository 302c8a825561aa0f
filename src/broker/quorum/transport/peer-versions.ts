/** The versions that a node announces in its Hello: its release, the quorum protocol, controller APIs and features. */
import { type FeatureRange, runnableFeatures } from '../../../coordination/metadata/features.ts'
import { SOFTWARE_VERSION } from '../../../protocol/software-version.ts'

export interface VersionRange {
  readonly min: number
  readonly max: number
}

export interface ApiRange extends VersionRange {
  readonly key: number
}

export interface NodeVersions {
  /** Such as `0.8.0`. Empty up to release 0.7.0. */
  readonly release: string
  readonly protocol: VersionRange
  /** The requests that the node executes as the active controller. */
  readonly apis: readonly ApiRange[]
  readonly features: readonly FeatureRange[]
}

/**
 * A new field in `quorum.proto` needs no new version. A new message type does, because a peer that does not
 * know the type closes the stream. Send it only if `highestCommonVersion` allows it.
 */
const QUORUM_PROTOCOL: VersionRange = { min: 1, max: 1 }

export function ownVersions(apis: readonly ApiRange[] = []): NodeVersions {
  return { release: SOFTWARE_VERSION, protocol: QUORUM_PROTOCOL, apis, features: runnableFeatures }
}

/** Null if the ranges do not overlap. */
export function highestCommonVersion(a: VersionRange, b: VersionRange): number | null {
  const version = Math.min(a.max, b.max)
  return version >= Math.max(a.min, b.min) ? version : null
}
