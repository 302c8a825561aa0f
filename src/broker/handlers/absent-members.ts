/** AbsentMembers (1019), from a broker that has taken over groups. */
import { absentMembers } from '../../protocol/extensions/absent-members.ts'
import { needsCluster } from './common/access.ts'
import { serve } from './common/handler.ts'

export function absentMembersError(_request: unknown, errorCode: number): { readonly errorCode: number } {
  return { errorCode }
}

export const absentMembersHandler = serve(
  absentMembers,
  needsCluster('CLUSTER_ACTION', absentMembersError),
  (request, call) => {
    call.broker.absentMembers.onList(request)
    call.reply({ errorCode: 0 })
  },
)
