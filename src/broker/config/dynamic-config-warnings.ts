/** Logs dynamic configs that have no effect, when their resource changes and at every start. */
import { configResourceType } from '../../coordination/configs/definition.ts'
import {
  dynamicBrokerConfigWarning,
  topicConfigWarning,
} from '../../coordination/configs/unsupported-configs.ts'
import { type ConfigResource, configsOf, type MetadataImage } from '../../coordination/metadata/image.ts'
import type { Log } from '../../runtime/log.ts'

export function warnAboutDynamicConfigs(
  image: MetadataImage,
  changed: readonly ConfigResource[],
  log: Log,
): void {
  for (const resource of changed) {
    const isTopic = resource.type === configResourceType.topic
    if (!isTopic && resource.type !== configResourceType.broker) continue
    const fields = isTopic ? { topic: resource.name } : { broker: resource.name || 'default' }
    for (const [name, value] of configsOf(image, resource)) {
      const warning = isTopic ? topicConfigWarning(name, value) : dynamicBrokerConfigWarning(name, value)
      if (warning !== null) log.warn(`Dynamic config ${warning}`, fields)
    }
  }
}
