/**
 * SyncGroup (14), versions 0–5. The coordinator holds the response until the group leader has sent the
 * assignment.
 */

import { syncGroup } from '../../protocol/messages/sync-group.ts'
import { replyBody } from '../coordinators/groups/group-coordinators.ts'
import { needsGroup } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'
import { isKafkajsRequest } from './kafkajs/consumer-requests.ts'
import { afterObservingPartitions } from './kafkajs/observe-partitions.ts'

const access: AccessTo<typeof syncGroup> = needsGroup('READ', errorResponses.SyncGroup)

export const syncGroupHandler = serve(syncGroup, access, (request, call, permissions) => {
  afterObservingPartitions('SyncGroup', request, call, permissions, () =>
    call.broker.groups.request(
      request.groupId,
      (token) => ({
        type: 'sync-group',
        token,
        apiVersion: call.apiVersion,
        request,
        mayBeKafkajs: isKafkajsRequest('SyncGroup', call),
      }),
      (reply) => call.reply(replyBody(reply, 'sync-group')),
    ),
  )
})
