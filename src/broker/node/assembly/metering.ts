/** Connects usage metering to the usage topic, which is created with the first write. */
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { USAGE_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import type { UsagePage } from '../../../coordination/usage/page.ts'
import { errorName } from '../../../protocol/errors.ts'
import { usage, usageAction } from '../../../protocol/extensions/usage.ts'
import { limits } from '../../../runtime/limits.ts'
import { parentOf } from '../../../storage/atomic-file.ts'
import { ensureUsageTopic } from '../../handlers/common/auto-topic-creation.ts'
import type { BrokerServices } from '../../handlers/common/services.ts'
import { brokerRequests } from '../../peers/broker-request.ts'
import { appendPages } from '../../usage/usage-log.ts'
import { type MeteringServices, UsageMetering } from '../../usage/usage-metering.ts'
import { UsageSpool } from '../../usage/usage-spool.ts'
import type { BrokerStorage } from '../broker-storage.ts'

async function writeToLeader(broker: BrokerServices, pages: readonly UsagePage[]): Promise<number> {
  const leader = topicByName(broker.quorum.image, USAGE_TOPIC)?.partitions.get(0)?.leader ?? -1
  if (leader < 0) throw new Error(`${USAGE_TOPIC} has no leader`)
  if (leader === broker.config.nodeId) {
    const partition = broker.partitions.byName(USAGE_TOPIC, 0)
    return typeof partition === 'number' ? partition : appendPages(partition, pages, broker.world.clock)
  }
  const send = brokerRequests(() => broker, 'usage')
  return (await send(leader, usage, { action: usageAction.write, pages }, limits.usageWriteTimeoutMs))
    .errorCode
}

export function createMetering(
  node: Pick<BrokerServices, 'config' | 'world' | 'metrics' | 'settings'> & {
    readonly storage: BrokerStorage
  },
  partitions: MeteringServices['partitions'],
  services: () => BrokerServices,
): UsageMetering {
  const { config, world, metrics, settings, storage } = node
  return new UsageMetering({
    nodeId: config.nodeId,
    world,
    metrics,
    settings,
    partitions,
    spool: new UsageSpool(world, parentOf(storage.metadata.folder), storage.clusterId),
    async write(pages) {
      await ensureUsageTopic(services())
      const code = await writeToLeader(services(), pages)
      if (code !== 0) throw new Error(`the leader of ${USAGE_TOPIC} responded with ${errorName(code)}`)
    },
  })
}
