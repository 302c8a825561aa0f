/** UpdateFeatures (57), versions 0–2: the active controller finalizes feature levels (KIP-584). */

import { decideUpdateFeatures } from '../../coordination/metadata/decide/update-features.ts'
import { updateFeatures } from '../../protocol/messages/update-features.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import { needsCluster } from './common/access.ts'
import { serveByController } from './common/handler.ts'

export const updateFeaturesCommand = decisionCommand(updateFeatures, {
  decide: (image, request, { node, quorum }, _nextOffset, apiVersion) =>
    decideUpdateFeatures(image, request, { ...node, apiVersion, kraftVersion: quorum.status.kraftVersion }),
  errorResponse: (_request, errorCode, errorMessage) => ({ throttleTimeMs: 0, errorCode, errorMessage }),
  timeoutMs: ({ timeoutMs }) => timeoutMs,
  awaitsAllBrokers: true,
})

export const updateFeaturesHandler = serveByController(
  updateFeaturesCommand,
  needsCluster('ALTER', updateFeaturesCommand.errorResponse),
)
