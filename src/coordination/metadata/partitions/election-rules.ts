/**
 * Collects the inputs to a topic's leader elections: broker states, topic configs and feature levels.
 *
 * They are read once per decision. `partition-change.ts` runs the elections.
 */

import type { Hosts } from '../../../common/hosts.ts'
import { booleanValue, numberValue } from '../../configs/typed-value.ts'
import { impairmentsOf } from '../../health/impairments.ts'
import { type NodeFacts, topicConfig } from '../config-layers.ts'
import { hasSluiceMarker } from '../feature-support.ts'
import { hostsOf } from '../hosts.ts'
import type { MetadataImage } from '../image/image.ts'
import { keepsEligibleLeaders } from './eligible-leaders.ts'
import { directoryOn, isActive, isStopping } from './new-partition.ts'
import type { ChangeFacts, Election } from './partition-change.ts'

export type TopicElection = Pick<
  ChangeFacts,
  | 'isActive'
  | 'impairments'
  | 'insyncReplicasMin'
  | 'keepsEligible'
  | 'directoryOf'
  | 'scrubs'
  | 'reportsCorruption'
> & {
  readonly isStopping: (broker: number) => boolean
  readonly hosts: Hosts
  /** `unclean.leader.election.enable` */
  readonly allowsUnclean: boolean
}

/** Resolves the topic's configs as `node` sees them. */
export function topicElection(image: MetadataImage, node: NodeFacts, topic: string): TopicElection {
  const impairments = impairmentsOf(image)
  return {
    isActive: (broker) => isActive(image.brokers.get(broker)),
    impairments,
    scrubs: (broker) => hasSluiceMarker(image.brokers.get(broker)),
    reportsCorruption: (broker, partitionId) =>
      (impairments.get(broker) ?? []).some(({ corruptions = [] }) =>
        corruptions.some((one) => one.topic === topic && one.partition === partitionId),
      ),
    isStopping: (broker) => isStopping(image.brokers.get(broker)),
    insyncReplicasMin: numberValue(topicConfig(image, node, topic, 'min.insync.replicas')),
    hosts: hostsOf(image),
    keepsEligible: keepsEligibleLeaders(image),
    directoryOf: (broker) => directoryOn(image.brokers.get(broker)),
    allowsUnclean: booleanValue(topicConfig(image, node, topic, 'unclean.leader.election.enable')),
  }
}

/** The election type to use when no operator requested one. */
export function automaticElection(rules: TopicElection): Election {
  return rules.allowsUnclean ? 'unclean' : 'online'
}
