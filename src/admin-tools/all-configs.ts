/** Lists every config of a topic, broker or group, including those that a broker hides until they are set. */
import type { ResourceConfigs } from '../client/index.ts'
import { type Cluster, describeConfigs, type ResourceKind } from '../client/internal.ts'
import {
  brokerDefinitions,
  configResourceType,
  documentationOf,
  groupDefinitions,
  topicDefinitions,
} from '../coordination/configs/definition.ts'

const DEFINITIONS = { topic: topicDefinitions, broker: brokerDefinitions, group: groupDefinitions }
/** Every broker has these, but describes them only while they are set. */
const THROTTLE = /\.throttled\.rate$/
const UNSET = { value: null, source: 'default', readOnly: false, sensitive: false }

/** A broker describes a hidden config if the request names it, and omits a name that it does not know, as Apache Kafka does with ours. */
export async function fetchAllConfigs(
  cluster: Cluster,
  resource: { readonly type: ResourceKind; readonly name: string },
): Promise<ResourceConfigs['configs']> {
  const { type } = resource
  const effective = [...DEFINITIONS[type].keys()].filter(
    (name) => documentationOf(configResourceType[type], name) !== null,
  )
  const [[listed], [named]] = await Promise.all([
    describeConfigs(cluster, [resource]),
    describeConfigs(cluster, [resource], {}, effective),
  ])
  const throttles = effective.filter((name) => THROTTLE.test(name)).map((name) => [name, UNSET] as const)
  const entries = Object.entries({ ...Object.fromEntries(throttles), ...named?.configs, ...listed?.configs })
  return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)))
}
