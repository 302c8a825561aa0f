/** Usage (1004): Sluice's API for `sluice usage`. A report has only the topics that the client may describe. */
import { topicByName } from '../../coordination/metadata/image/image.ts'
import { USAGE_TOPIC } from '../../coordination/metadata/topic-name.ts'
import { isPage } from '../../coordination/usage/page.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type UsageRequest, type UsageResponse, usage, usageAction } from '../../protocol/extensions/usage.ts'
import { limits } from '../../runtime/limits.ts'
import type { Partition } from '../partitions/partition.ts'
import type { Permissions } from '../security/authorizer.ts'
import { appendPages, type ReportCaller, sumUsage, UsageError } from '../usage/usage-log.ts'
import { dependsOn, needsNamedRight } from './common/access.ts'
import { type AccessTo, replyAsync, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

export const usageError = (_request: unknown, code: number, errorMessage: string | null) => ({
  throttleTimeMs: 0,
  errorCode: code,
  errorMessage,
})

function ledPartition({ partitions }: BrokerServices): Partition {
  const partition = partitions.byName(USAGE_TOPIC, 0)
  // A new leader's high watermark may still hide committed pages.
  if (typeof partition !== 'number' && partition.isLeader && !partition.isHighWatermarkBehind)
    return partition
  throw new UsageError(errorCode.NOT_LEADER_OR_FOLLOWER, `${USAGE_TOPIC} has no leader that is ready`)
}

/** Remembers each topic's decision, because a topic appears in every hour. */
function visibilityFor(permissions: Permissions): (topic: string) => boolean {
  const decided = new Map<string, boolean>()
  return (topic) => {
    const isVisible = decided.get(topic) ?? permissions.allows('DESCRIBE', 'Topic', topic)
    decided.set(topic, isVisible)
    return isVisible
  }
}

async function execute(
  request: UsageRequest,
  broker: BrokerServices,
  caller: ReportCaller,
): Promise<Partial<UsageResponse>> {
  const { action, pages } = request
  const { clock } = broker.world
  if (action === usageAction.flush)
    return { errorCode: (await broker.usage.flush()) ? errorCode.NONE : errorCode.LEADER_NOT_AVAILABLE }
  if (action === usageAction.describe) {
    if (!broker.quorum.image.topicIds.has(USAGE_TOPIC)) return {}
    const totals = await sumUsage(ledPartition(broker), clock, request, caller)
    return { rows: [...totals.rowsByTopic()].flat() }
  }
  if (action === usageAction.write && pages.length <= limits.usagePagesPerWriteMax && pages.every(isPage))
    return { errorCode: await appendPages(ledPartition(broker), pages, clock) }
  throw new UsageError(errorCode.INVALID_REQUEST, 'The action or the pages are invalid')
}

const access: AccessTo<typeof usage> = dependsOn(({ action }) =>
  needsNamedRight(action === usageAction.write ? 'CLUSTER_ACTION' : 'DESCRIBE', usageError),
)

export const usageHandler = serve(usage, access, (request, call, permissions) => {
  const { broker, connection } = call
  const caller = { isVisible: visibilityFor(permissions), isWaiting: () => connection.canRespond }
  const outcome = execute(request, broker, caller).catch((error: unknown) => {
    if (error instanceof UsageError) return usageError(request, error.code, error.message)
    throw error
  })
  const response = outcome.then((fields) => {
    const { image } = broker.quorum
    return {
      ...usageError(request, errorCode.NONE, null),
      isEnabled: broker.usage.isEnabled,
      leaderId: topicByName(image, USAGE_TOPIC)?.partitions.get(0)?.leader ?? -1,
      fencedBrokerIds: [...image.brokers.values()].filter(({ fenced }) => fenced).map(({ id }) => id),
      ...fields,
    }
  })
  replyAsync(call, response)
})
