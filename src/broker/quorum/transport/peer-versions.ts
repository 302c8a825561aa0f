/** The versions that a node announces in its Hello: the quorum protocol, controller APIs and features. */
import { type FeatureRange, runnableFeatures } from '../../../coordination/metadata/features.ts'

export interface VersionRange {
  readonly min: number
  readonly max: number
}

export interface ApiRange extends VersionRange {
  readonly key: number
}

export interface NodeVersions {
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
  return { protocol: QUORUM_PROTOCOL, apis, features: runnableFeatures }
}

/** Sluice 0.1.0 announces nothing. These are its versions, so they never change. */
export const FIRST_RELEASE_VERSIONS: NodeVersions = {
  protocol: { min: 1, max: 1 },
  apis: [
    { key: 19, min: 2, max: 7 }, // CreateTopics
    { key: 20, min: 1, max: 6 }, // DeleteTopics
    { key: 33, min: 0, max: 2 }, // AlterConfigs
    { key: 37, min: 0, max: 3 }, // CreatePartitions
    { key: 43, min: 0, max: 2 }, // ElectLeaders
    { key: 44, min: 0, max: 1 }, // IncrementalAlterConfigs
    { key: 45, min: 0, max: 1 }, // AlterPartitionReassignments
    { key: 55, min: 0, max: 2 }, // DescribeQuorum
    { key: 56, min: 2, max: 3 }, // AlterPartition
    { key: 57, min: 0, max: 2 }, // UpdateFeatures
    { key: 62, min: 0, max: 4 }, // BrokerRegistration
    { key: 63, min: 0, max: 2 }, // BrokerHeartbeat
    { key: 64, min: 0, max: 0 }, // UnregisterBroker
    { key: 67, min: 0, max: 0 }, // AllocateProducerIds
    { key: 80, min: 0, max: 1 }, // AddRaftVoter
    { key: 81, min: 0, max: 0 }, // RemoveRaftVoter
    { key: 82, min: 0, max: 0 }, // UpdateRaftVoter
  ],
  features: [
    { name: 'eligible.leader.replicas.version', min: 0, max: 1 },
    { name: 'kraft.version', min: 0, max: 1 },
    { name: 'metadata.version', min: 7, max: 30 },
  ],
}

export function versionsOf(hello: { readonly versions?: NodeVersions }): NodeVersions {
  return hello.versions ?? FIRST_RELEASE_VERSIONS
}

/** Null if the ranges do not overlap. */
export function highestCommonVersion(a: VersionRange, b: VersionRange): number | null {
  const version = Math.min(a.max, b.max)
  return version >= Math.max(a.min, b.min) ? version : null
}
