/**
 * OffsetFetch (9), versions 1–10: committed offsets, for several groups from version 8 and by topic id from
 * version 10.
 *
 * The response waits until the coordinator's earlier writes have committed, so a client never reads an offset
 * that a crash could lose.
 */
import {
  fetchOffsets,
  fetchOffsetsError,
  offsetFetchResponse,
  type RequestedGroup,
  requestedGroups,
} from '../../coordination/groups/describe/offset-fetch.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type OffsetFetchResponseInput, offsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { topicLookup } from '../coordinators/groups/group-coordinators.ts'
import { type Call, serve } from './common/handler.ts'

type GroupBody = ReturnType<typeof fetchOffsets>

function fetchGroup(
  requested: RequestedGroup,
  requireStable: boolean,
  call: Call<OffsetFetchResponseInput>,
  done: (body: GroupBody) => void,
): void {
  const { groups, quorum } = call.broker
  const coordinator = groups.of(requested.groupId)
  const unavailable = typeof coordinator === 'number' ? coordinator : coordinator.unavailableCode
  if (typeof coordinator === 'number' || unavailable !== 0) {
    done(fetchOffsetsError(requested, unavailable, call.apiVersion))
    return
  }
  const { state } = coordinator
  coordinator.whenCommitted((code) =>
    done(
      code === 0
        ? fetchOffsets(state, requested, requireStable, call.apiVersion, topicLookup(quorum.image))
        : fetchOffsetsError(requested, errorCode.NOT_COORDINATOR, call.apiVersion),
    ),
  )
}

export const offsetFetchHandler = serve(offsetFetch, (request, call) => {
  const requested = requestedGroups(request, call.apiVersion)
  const bodies: GroupBody[] = []
  let pending = requested.length
  if (pending === 0) call.reply(offsetFetchResponse([], call.apiVersion))
  requested.forEach((group, index) => {
    fetchGroup(group, request.requireStable, call, (body) => {
      bodies[index] = body
      if (--pending === 0) call.reply(offsetFetchResponse(bodies, call.apiVersion))
    })
  })
})
