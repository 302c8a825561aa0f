/**
 * The eligible leader replicas (ELR) feature and the configs that it requires (KIP-966).
 *
 * ELR relies on the high watermark not advancing while the ISR is below `min.insync.replicas`, so all nodes
 * must agree on that value. The feature therefore requires a cluster-level value and no broker-level
 * overrides. The records and their order match Kafka's.
 */
import { brokerDefinition, type ConfigDefinition, configResourceType } from '../../configs/definition.ts'
import { emptyLayers, resolveBrokerConfig } from '../../configs/resolve.ts'
import type { NodeFacts } from '../config-layers.ts'
import { ELIGIBLE_LEADERS_FEATURE } from '../features.ts'
import { configsOf, type MetadataImage } from '../image/image.ts'
import type { MetadataRecord } from '../record.ts'

const MIN_INSYNC = 'min.insync.replicas'
const definition = minInsyncDefinition()

export function keepsEligibleLeaders(image: MetadataImage): boolean {
  return (image.features.get(ELIGIBLE_LEADERS_FEATURE) ?? 0) > 0
}

/**
 * Returns the config records needed to enable ELR. A missing cluster-level value comes from `node`'s static
 * configs.
 */
export function elrConfigRecords(image: MetadataImage, node: NodeFacts): readonly MetadataRecord[] {
  const records: MetadataRecord[] = []
  if (configsOf(image, { type: configResourceType.broker, name: '' }).get(MIN_INSYNC) === undefined)
    records.push(
      minIsrRecord('', resolveBrokerConfig(definition, { ...emptyLayers, static: node.statics }).value),
    )
  for (const { resource, values } of image.configs.values()) {
    const isOneBroker = resource.type === configResourceType.broker && resource.name !== ''
    if (isOneBroker && values.get(MIN_INSYNC) !== undefined) records.push(minIsrRecord(resource.name, null))
  }
  return records
}

function minIsrRecord(resourceName: string, value: string | null): MetadataRecord {
  const resourceType = configResourceType.broker
  return { type: 'ConfigRecord', value: { resourceType, resourceName, name: MIN_INSYNC, value } }
}

function minInsyncDefinition(): ConfigDefinition {
  const found = brokerDefinition(MIN_INSYNC)
  if (found === undefined) throw new Error(`Unknown broker config ${MIN_INSYNC}`)
  return found
}
