/** ManageBucket (1015), for `sluice bucket`. */
import { backupLeaderOf } from '../../coordination/backup/backup-state.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  bucketAction,
  type ManageBucketRequest,
  type ManageBucketResponse,
  manageBucket,
} from '../../protocol/extensions/bucket.ts'
import type { Permissions } from '../security/authorizer.ts'
import { backupError, withoutStore } from './backup.ts'
import { dependsOn, needsNamedRight } from './common/access.ts'
import { type AccessTo, replyAsync, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'
import { authorizeCreation } from './create-topics.ts'

async function execute(
  request: ManageBucketRequest,
  broker: BrokerServices,
  permissions: Permissions,
): Promise<Partial<ManageBucketResponse>> {
  const { quorum, config, bucketAdmin } = broker
  if (bucketAdmin === null) return withoutStore(broker)
  const leaderId = backupLeaderOf(quorum.image)
  if (leaderId !== config.nodeId)
    return {
      ...backupError(null, errorCode.NOT_LEADER_OR_FOLLOWER, 'Another broker leads backups'),
      leaderId,
    }
  // A copy would otherwise be a way around the ACLs of its source.
  const source = quorum.image.topics.get(request.topicId)?.name
  const mayAdopt = (): boolean =>
    (source === undefined || permissions.authorize('READ', 'Topic', source)) &&
    authorizeCreation(permissions, request.newName)
  if (request.action === bucketAction.adopt && !mayAdopt())
    return backupError(
      null,
      errorCode.TOPIC_AUTHORIZATION_FAILED,
      'It needs CREATE on the new topic, and READ on a topic with that id',
    )

  const { unknown = [], held = [], unreadable = [], ...result } = await bucketAdmin.serve(request)
  const withName = <Row extends { readonly topicId: string }>(row: Row): Row => {
    const topic = quorum.image.topics.get(row.topicId)?.name
    return topic !== undefined && permissions.allows('DESCRIBE', 'Topic', topic) ? { ...row, topic } : row
  }
  return {
    ...result,
    unknown: unknown.map(withName),
    held: held.map(withName),
    unreadable: unreadable.map(withName),
  }
}

const access: AccessTo<typeof manageBucket> = dependsOn(({ action }) =>
  needsNamedRight(action === bucketAction.status ? 'DESCRIBE' : 'ALTER', backupError),
)

export const manageBucketHandler = serve(manageBucket, access, (request, call, permissions) =>
  replyAsync(
    call,
    execute(request, call.broker, permissions).then((fields) => ({
      ...backupError(null, errorCode.NONE, null),
      ...fields,
    })),
  ),
)
