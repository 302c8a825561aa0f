/**
 * Resolves a broker's effective configs from the image and its properties file.
 *
 * Every decision uses the same precedence (`configs/resolve.ts`). Some defaults depend on the cluster size.
 */

import { hasFlag } from '../balancer/marks.ts'
import { brokerDefinition, configResourceType, topicDefinitions } from '../configs/definition.ts'
import {
  type BrokerConfigLayers,
  type ConfigLookup,
  type ResolvedConfig,
  resolveBrokerConfig,
  resolveTopicConfig,
} from '../configs/resolve.ts'
import { hostCount } from './hosts.ts'
import { configsOf, type MetadataImage } from './image/image.ts'

/** The default replication factor of a cluster with at least this many hosts. */
export const DEFAULT_REPLICAS = 3

function clusterDefaults(image: MetadataImage): ConfigLookup {
  return {
    get(name) {
      // A cluster that began with Kafka or release 0.1.0 lacks the flag, and keeps both off.
      if (name === 'balancer.enable' || name === 'usage.metering.enable')
        return hasFlag(image, 'default') ? 'true' : undefined
      const isReplicated = name === 'default.replication.factor' && hostCount(image) > 1
      return isReplicated ? String(Math.min(hostCount(image), DEFAULT_REPLICAS)) : undefined
    },
  }
}

/** The node that handles the request, and its static configs. */
export interface NodeFacts {
  readonly nodeId: number
  readonly statics: ConfigLookup
}

export function brokerLayers(image: MetadataImage, node: NodeFacts): BrokerConfigLayers {
  return {
    dynamic: configsOf(image, { type: configResourceType.broker, name: String(node.nodeId) }),
    dynamicDefault: configsOf(image, { type: configResourceType.broker, name: '' }),
    static: node.statics,
    defaults: clusterDefaults(image),
  }
}

/** Resolves a broker config. Throws if Kafka does not define `name`. */
export function brokerConfig(image: MetadataImage, node: NodeFacts, name: string): ResolvedConfig {
  const definition = brokerDefinition(name)
  if (definition === undefined) throw new Error(`Unknown broker config ${name}`)
  return resolveBrokerConfig(definition, brokerLayers(image, node))
}

/** Resolves a topic config. For a topic that does not exist yet, pass its `own` configs. Throws if Kafka does not define `name`. */
export function topicConfig(
  image: MetadataImage,
  node: NodeFacts,
  topic: string,
  name: string,
  own: ConfigLookup = configsOf(image, { type: configResourceType.topic, name: topic }),
): ResolvedConfig {
  const definition = topicDefinitions.get(name)
  if (definition === undefined) throw new Error(`Unknown topic config ${name}`)
  return resolveTopicConfig(definition, own, brokerLayers(image, node))
}
