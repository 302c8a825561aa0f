/**
 * Builds the error response for any group request, for example while the coordinator is loading or is on
 * another broker.
 */

import { consumerHeartbeatError } from './consumer/heartbeat.ts'
import { offsetCommitError } from './decide/offset-commit.ts'
import type { GroupCommand, GroupReply } from './decision.ts'
import { holdReply } from './holds/enforce.ts'
import { joinGroupError, syncGroupError } from './responses.ts'
import { shareHeartbeatError } from './share/heartbeat.ts'
import { streamsHeartbeatError } from './streams/heartbeat.ts'

type RequestCommand = Extract<GroupCommand, { readonly token: number }>

export function errorReply(command: RequestCommand, code: number): GroupReply {
  const { token } = command
  const problem = { errorCode: code, errorMessage: null }
  switch (command.type) {
    case 'join-group': {
      const body = joinGroupError(code, command.apiVersion, command.request.memberId)
      return { token, api: 'join-group', body }
    }
    case 'sync-group':
      return { token, api: 'sync-group', body: syncGroupError(code) }
    case 'heartbeat':
      return { token, api: 'heartbeat', body: { throttleTimeMs: 0, errorCode: code } }
    case 'leave-group':
      return { token, api: 'leave-group', body: { throttleTimeMs: 0, errorCode: code, members: [] } }
    case 'consumer-group-heartbeat':
      return { token, api: command.type, body: consumerHeartbeatError(problem) }
    case 'share-group-heartbeat':
      return { token, api: command.type, body: shareHeartbeatError(problem) }
    case 'streams-group-heartbeat':
      return {
        token,
        api: command.type,
        body: { response: streamsHeartbeatError(problem), topicsToCreate: [] },
      }
    case 'reset-share-state':
    case 'delete-share-state':
      return { token, api: 'share-state', body: problem }
    case 'offset-commit':
      return { token, api: 'offset-commit', body: offsetCommitError(command.request, code) }
    case 'txn-offset-commit':
      return { token, api: 'txn-offset-commit', body: offsetCommitError(command.request, code) }
    case 'offset-delete':
      return { token, api: 'offset-delete', body: { throttleTimeMs: 0, errorCode: code, topics: [] } }
    case 'move-group':
    case 'pause-group':
      return holdReply(token, problem)
    case 'delete-groups': {
      const results = command.groupIds.map((groupId) => ({ groupId, errorCode: code }))
      return { token, api: 'delete-groups', body: { throttleTimeMs: 0, results } }
    }
  }
}
