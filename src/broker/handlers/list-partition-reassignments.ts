/**
 * ListPartitionReassignments (46), version 0: the reassignments in progress, from this node's metadata image.
 */

import { listPartitionReassignments as list } from '../../coordination/metadata/describe/list-partition-reassignments.ts'
import { listPartitionReassignments } from '../../protocol/messages/list-partition-reassignments.ts'
import { needsCluster } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

const access: AccessTo<typeof listPartitionReassignments> = needsCluster(
  'DESCRIBE',
  errorResponses.ListPartitionReassignments,
)

export const listPartitionReassignmentsHandler = serve(
  listPartitionReassignments,
  access,
  (request, call) => {
    call.reply(list(call.broker.quorum.image, request))
  },
)
