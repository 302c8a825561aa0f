/** Backup (1005) for `sluice backup` and `sluice topic restore`, and BackupStep (1006) for the backup leader. */

import { backupLeaderOf, backupStateOf } from '../../coordination/backup/backup-state.ts'
import { backupStatus, keyChangeWarnings, setupProblem } from '../../coordination/backup/backup-status.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type BackupRequest,
  type BackupResponse,
  backup,
  backupAction,
  backupStep,
} from '../../protocol/extensions/backup.ts'
import type { Permissions } from '../security/authorizer.ts'
import { dependsOn, needsNamedRight } from './common/access.ts'
import { type AccessTo, replyAsync, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'
import { authorizeCreation } from './create-topics.ts'

export const backupError = (_request: unknown, code: number, errorMessage: string | null) => ({
  throttleTimeMs: 0,
  errorCode: code,
  errorMessage,
})

const SUCCESS = backupError(null, errorCode.NONE, null)

export function withoutStore({ config }: BrokerServices): ReturnType<typeof backupError> {
  return backupError(null, errorCode.INVALID_CONFIG, `Broker ${config.nodeId} has no object.store.url`)
}

function statusOf(
  { quorum, config, settings, world }: BrokerServices,
  permissions: Permissions,
): Partial<BackupResponse> {
  const { image } = quorum
  const { newestPointMs, storedBytes, pendingBytes, restores } = backupStateOf(image)
  const { newestPointAgeMs, ...status } = backupStatus(image, config, world.clock.wallMs())
  return {
    ...status,
    warnings: keyChangeWarnings(image, config, world.clock.wallMs()),
    url: config.objectStore?.url ?? null,
    isEncrypted: config.backupKey !== null,
    leaderId: backupLeaderOf(image),
    retentionMs: settings.number('backup.retention.ms'),
    newestPointMs: newestPointMs ?? -1,
    newestPointAgeMs: newestPointAgeMs ?? -1,
    storedBytes,
    pendingBytes,
    restores: restores.flatMap((restore) => {
      const topic = image.topics.get(restore.topicId)?.name
      return topic !== undefined && permissions.allows('DESCRIBE', 'Topic', topic)
        ? [{ ...restore, topic }]
        : []
    }),
  }
}

/** Why this broker does not execute a request that only the backup leader can. */
function refusalOf(
  request: BackupRequest,
  broker: BrokerServices,
  permissions: Permissions,
): Partial<BackupResponse> | null {
  const { quorum, config, settings } = broker
  // A restored copy would otherwise be a way around the ACLs of its source.
  const mayRestore = (): boolean =>
    permissions.authorize('READ', 'Topic', request.topic) && authorizeCreation(permissions, request.newName)
  if (request.action === backupAction.restoreTopic && !mayRestore())
    return backupError(
      null,
      errorCode.TOPIC_AUTHORIZATION_FAILED,
      'It needs READ on the topic, and CREATE on its new name',
    )

  const isOff = request.action === backupAction.create && !settings.boolean('backup.enable')
  const problem = isOff ? 'backup.enable is false' : setupProblem(config)
  if (problem !== null) return backupError(null, errorCode.INVALID_CONFIG, problem)
  if (quorum.awaitsVoters)
    return backupError(
      null,
      errorCode.INVALID_CONFIG,
      'The cluster waits for its voters. See `sluice cluster health`',
    )
  if (backupLeaderOf(quorum.image) === config.nodeId) return null
  return backupError(null, errorCode.NOT_LEADER_OR_FOLLOWER, 'Another broker leads backups')
}

async function execute(
  request: BackupRequest,
  broker: BrokerServices,
  permissions: Permissions,
): Promise<Partial<BackupResponse>> {
  const { action } = request
  if (action === backupAction.status) return {}
  if (broker.backups === null) return withoutStore(broker)

  // Otherwise the response would show whether a point has the topic.
  if (
    action === backupAction.verify &&
    request.topic !== '' &&
    !permissions.authorize('READ', 'Topic', request.topic)
  )
    return backupError(null, errorCode.TOPIC_AUTHORIZATION_FAILED, 'It needs READ on the topic')

  const needsLeader = action === backupAction.create || action === backupAction.restoreTopic
  const response =
    (needsLeader ? refusalOf(request, broker, permissions) : null) ?? (await broker.backups.serve(request))
  return withoutHidden(response, permissions)
}

/** A loss in a topic that the caller may not describe is still reported, without the name. */
function withoutHidden(response: Partial<BackupResponse>, permissions: Permissions): Partial<BackupResponse> {
  const { groupOffsets = [], shareOffsets = [], losses = [] } = response
  const showsGroup = ({ groupId }: { groupId: string }): boolean =>
    permissions.allows('DESCRIBE', 'Group', groupId)
  const showsTopic = (topic: string): boolean =>
    isInternalTopic(topic) || permissions.allows('DESCRIBE', 'Topic', topic)
  return {
    ...response,
    groupOffsets: groupOffsets.filter(showsGroup),
    shareOffsets: shareOffsets.filter(showsGroup),
    losses: losses.map((loss) => (showsTopic(loss.topic) ? loss : { ...loss, topic: '(hidden)' })),
  }
}

const access: AccessTo<typeof backup> = dependsOn(({ action }) =>
  needsNamedRight(
    action === backupAction.status || action === backupAction.list ? 'DESCRIBE' : 'ALTER',
    backupError,
  ),
)

export const backupHandler = serve(backup, access, (request, call, permissions) =>
  replyAsync(
    call,
    execute(request, call.broker, permissions).then((fields) => ({
      ...SUCCESS,
      ...statusOf(call.broker, permissions),
      ...fields,
    })),
  ),
)

export const backupStepHandler = serve(
  backupStep,
  needsNamedRight('CLUSTER_ACTION', backupError),
  (request, call) => {
    const { backups } = call.broker
    if (backups === null) call.reply(withoutStore(call.broker))
    else
      replyAsync(
        call,
        backups.step(request).then((fields) => ({ ...SUCCESS, ...fields })),
      )
  },
)
