/** ReserveRestart (1020): Sluice's API for `sluice cluster restart`. The active controller serves it. */
import { reserveRestart } from '../../protocol/extensions/reserve-restart.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import { needsNamedRight } from './common/access.ts'
import { serveByController } from './common/handler.ts'

/** Short, because the client retries. */
const TIMEOUT_MS = 2_000

export const reserveRestartCommand = decisionCommand(reserveRestart, {
  decide: (image, request, { restarts }) => restarts.decide(image, request),
  errorResponse: (_request, errorCode, errorMessage) => ({ throttleTimeMs: 0, errorCode, errorMessage }),
  timeoutMs: () => TIMEOUT_MS,
  // The holder next asks a broker whether it is safe to stop, which must know of the previous holder's restart.
  awaitsAllBrokers: true,
})

export const reserveRestartHandler = serveByController(
  reserveRestartCommand,
  needsNamedRight('ALTER', reserveRestartCommand.errorResponse),
)
