/** AlterUserScramCredentials (51) and DescribeUserScramCredentials (50), version 0 (KIP-554), and Sluice's DescribeLogins (1023). */

import {
  alterScramError,
  decideAlterScramCredentials,
} from '../../../coordination/scram/alter-credentials.ts'
import {
  describeScramCredentials,
  describeScramError,
} from '../../../coordination/scram/describe-credentials.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { describeLogins } from '../../../protocol/extensions/describe-logins.ts'
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import { deriveKeys } from '../../../security/sasl/scram-keys.ts'
import { type ControllerCommand, decisionCommand, untyped } from '../../controller/commands/command.ts'
import { needsCluster, needsNamedRight } from '../common/access.ts'
import { type Handler, requesterOf, serve, serveByController } from '../common/handler.ts'
import { describeHealthError } from '../describe-health.ts'

const alterCommand = decisionCommand(alterUserScramCredentials, {
  decide: (image, request, { random }) =>
    decideAlterScramCredentials(image, request, { deriveKeys, randomSecret: (size) => random.bytes(size) }),
  errorResponse: (request, errorCode, errorMessage) => alterScramError(request, { errorCode, errorMessage }),
  awaitsAllBrokers: true,
})

const describeHandler = serve(
  describeUserScramCredentials,
  needsCluster('DESCRIBE', (request, errorCode, errorMessage) =>
    describeScramError(request, { errorCode, errorMessage }),
  ),
  (request, call) => call.reply(describeScramCredentials(call.broker.quorum.image, request)),
)

const loginsHandler = serve(
  describeLogins,
  needsNamedRight('DESCRIBE', describeHealthError),
  (_request, call) => {
    const { logins } = call.broker
    call.reply({
      ...describeHealthError(null, errorCode.NONE, null),
      recordedMs: logins.recordedMs,
      brokerUser: logins.brokerUser,
      caller: requesterOf(call).principal,
      logins: logins.describe(),
    })
  },
)

export const scramCommands: readonly ControllerCommand[] = [untyped(alterCommand)]
export const scramHandlers: readonly Handler[] = [
  serveByController(alterCommand, needsCluster('ALTER', alterCommand.errorResponse)),
  describeHandler,
  loginsHandler,
]
