/** CompleteReassignment (1018). Only nodes can send it. */
import { decideCompleteReassignment } from '../../../coordination/metadata/decide/complete-reassignment.ts'
import { completeReassignment } from '../../../protocol/extensions/complete-reassignment.ts'
import { decisionCommand } from './command.ts'

const TIMEOUT_MS = 5_000

export const completeReassignmentCommand = decisionCommand(completeReassignment, {
  decide: (image, request, { node }) => decideCompleteReassignment(image, request, node),
  errorResponse: (_request, errorCode) => ({ errorCode }),
  timeoutMs: () => TIMEOUT_MS,
  awaitsAllBrokers: false,
})
