/** UnregisterBroker (64), version 0: removes the registration of a decommissioned broker. */

import { decideUnregisterBroker } from '../../coordination/metadata/decide/unregister-broker.ts'
import { unregisterBroker } from '../../protocol/messages/unregister-broker.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import { needsCluster } from './common/access.ts'
import { serveByController } from './common/handler.ts'

export const unregisterBrokerCommand = decisionCommand(unregisterBroker, {
  decide: (image, request, { node }) => decideUnregisterBroker(image, request, node),
  errorResponse: (_request, errorCode, errorMessage) => ({ throttleTimeMs: 0, errorCode, errorMessage }),
  awaitsAllBrokers: true,
})

export const unregisterBrokerHandler = serveByController(
  unregisterBrokerCommand,
  needsCluster('ALTER', unregisterBrokerCommand.errorResponse),
)
