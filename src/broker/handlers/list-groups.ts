/**
 * ListGroups (16), versions 0–5: the groups that this broker coordinates, optionally filtered by state and
 * type.
 */
import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import { listGroups as list } from '../../coordination/groups/describe/list-groups.ts'
import { errorCode } from '../../protocol/errors.ts'
import { listGroups } from '../../protocol/messages/list-groups.ts'
import { filtersResponse } from './common/access.ts'
import { type AccessTo, serve } from './common/handler.ts'

const access: AccessTo<typeof listGroups> = filtersResponse((response, permissions) => {
  if (permissions.allows('DESCRIBE', 'Cluster', CLUSTER_NAME)) return response
  return {
    ...response,
    groups: response.groups.filter(({ groupId }) => permissions.allows('DESCRIBE', 'Group', groupId)),
  }
})

export const listGroupsHandler = serve(listGroups, access, (request, call) => {
  const coordinators = [...call.broker.groups.all()]
  const loading = coordinators.some((coordinator) => coordinator.phase === 'loading')
  call.reply({
    throttleTimeMs: 0,
    errorCode: loading ? errorCode.COORDINATOR_LOAD_IN_PROGRESS : 0,
    groups: coordinators.flatMap((coordinator) => list(coordinator.state, request)),
  })
})
