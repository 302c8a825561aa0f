/**
 * DeleteTopics (20), versions 1–6, by name or id. Responds once every live broker has applied the deletion.
 * The partition directories are renamed immediately and removed after `file.delete.delay.ms`.
 */
import { decideDeleteTopics } from '../../coordination/metadata/decide/delete-topics.ts'
import { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import { decisionCommand } from '../controller/command.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import { serveByController } from './common/handler.ts'

export const deleteTopicsCommand = decisionCommand(deleteTopics, {
  decide: (image, request, { node }) => decideDeleteTopics(image, request, node),
  errorResponse: ({ topics, topicNames }, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    responses: [
      ...topics.map(({ name, topicId }) => ({ name, topicId, errorCode, errorMessage })),
      ...topicNames.map((name) => ({ name, errorCode, errorMessage })),
    ],
  }),
  timeoutMs: ({ timeoutMs }) => timeoutMs,
  awaitsAllBrokers: true,
})

export const deleteTopicsHandler = serveByController(deleteTopicsCommand, (reply, apiVersion) => ({
  ...reply,
  responses: reply.responses.map((response) => ({
    ...response,
    errorCode: codeForVersion(deleteTopics.key, apiVersion, response.errorCode),
  })),
}))
