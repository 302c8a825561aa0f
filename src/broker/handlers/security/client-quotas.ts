/** AlterClientQuotas (49) and DescribeClientQuotas (48). A change is confirmed once every live broker enforces it. */
import { decideAlterClientQuotas } from '../../../coordination/quotas/alter-client-quotas.ts'
import { describeQuotas } from '../../../coordination/quotas/describe-client-quotas.ts'
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { describeClientQuotas } from '../../../protocol/messages/describe-client-quotas.ts'
import { type ControllerCommand, decisionCommand, untyped } from '../../controller/commands/command.ts'
import { needsCluster } from '../common/access.ts'
import { type Handler, serve, serveByController } from '../common/handler.ts'

const alterCommand = decisionCommand(alterClientQuotas, {
  decide: decideAlterClientQuotas,
  errorResponse: (request, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    entries: request.entries.map(({ entity }) => ({ entity, errorCode, errorMessage })),
  }),
  awaitsAllBrokers: true,
})

export const quotaCommands: readonly ControllerCommand[] = [untyped(alterCommand)]

export const quotaHandlers: readonly Handler[] = [
  serveByController(alterCommand, needsCluster('ALTER_CONFIGS', alterCommand.errorResponse)),
  serve(
    describeClientQuotas,
    needsCluster('DESCRIBE_CONFIGS', (_request, errorCode, errorMessage) => ({
      throttleTimeMs: 0,
      errorCode,
      errorMessage,
      entries: null,
    })),
    (request, call) => call.reply(describeQuotas(call.broker.quorum.image, request)),
  ),
]
