/** AbsentMembers (1019), from a broker that has taken over groups. */
import { type AbsentMembersResponse, absentMembers } from '../../protocol/extensions/groups/absent-members.ts'
import { needsCluster } from './common/access.ts'
import { serve } from './common/handler.ts'

export function absentMembersError(_request: unknown, errorCode: number): AbsentMembersResponse {
  return { errorCode, uniqueMemberIds: [] }
}

export const absentMembersHandler = serve(
  absentMembers,
  needsCluster('CLUSTER_ACTION', absentMembersError),
  (request, call) => {
    call.reply({ errorCode: 0, uniqueMemberIds: call.broker.absentMembers.onList(request) })
  },
)
