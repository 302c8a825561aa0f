/**
 * CreateAcls (30), DeleteAcls (31) and DescribeAcls (29), versions 1–3. A change is confirmed once every live broker
 * enforces it. Without an authorizer they fail with SECURITY_DISABLED.
 */
import { createAclsError, decideCreateAcls } from '../../../coordination/acls/create-acls.ts'
import { decideDeleteAcls, deleteAclsError } from '../../../coordination/acls/delete-acls.ts'
import { describeAcls as describe, describeAclsError } from '../../../coordination/acls/describe-acls.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { createAcls } from '../../../protocol/messages/create-acls.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { describeAcls } from '../../../protocol/messages/describe-acls.ts'
import type { Fields } from '../../../protocol/schema/field.ts'
import { randomUuid } from '../../../runtime/random.ts'
import { type ControllerCommand, decisionCommand, untyped } from '../../controller/commands/command.ts'
import { needsCluster } from '../common/access.ts'
import { type Handler, replyAsync, requesterOf, serve } from '../common/handler.ts'

const createAclsCommand = decisionCommand(createAcls, {
  decide: (image, request, { random }) => decideCreateAcls(image, request, () => randomUuid(random)),
  errorResponse: createAclsError,
  awaitsAllBrokers: true,
})

const deleteAclsCommand = decisionCommand(deleteAcls, {
  decide: decideDeleteAcls,
  errorResponse: deleteAclsError,
  awaitsAllBrokers: true,
})

function serveAclChange<Q extends Fields, R extends Fields>(command: ControllerCommand<Q, R>): Handler {
  return serve(command.api, needsCluster('ALTER', command.errorResponse), (request, call) => {
    const { broker, apiVersion } = call
    if (broker.authorizer.isEnabled)
      replyAsync(call, broker.controller.call(command, apiVersion, request, requesterOf(call)))
    else
      call.reply(command.errorResponse(request, errorCode.SECURITY_DISABLED, 'No Authorizer is configured.'))
  })
}

const describeAclsHandler = serve(
  describeAcls,
  needsCluster('DESCRIBE', describeAclsError),
  (request, call) => {
    const { authorizer, quorum } = call.broker
    if (authorizer.isEnabled) call.reply(describe(quorum.image, request))
    else
      call.reply(
        describeAclsError(request, errorCode.SECURITY_DISABLED, 'No Authorizer is configured on the broker'),
      )
  },
)

export const aclCommands: readonly ControllerCommand[] = [
  untyped(createAclsCommand),
  untyped(deleteAclsCommand),
]

export const aclHandlers: readonly Handler[] = [
  describeAclsHandler,
  serveAclChange(createAclsCommand),
  serveAclChange(deleteAclsCommand),
]
