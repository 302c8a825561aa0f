/** UpdateBackup (1007): the backup leader's changes of the backup state. Only nodes can send it. */
import { decideUpdateBackup } from '../../coordination/remote/backup-state.ts'
import { updateBackup } from '../../protocol/extensions/backup.ts'
import { decisionCommand } from './command.ts'

const TIMEOUT_MS = 5_000

export const updateBackupCommand = decisionCommand(updateBackup, {
  decide: (image, request, { node }) => decideUpdateBackup(image, request, node),
  errorResponse: (_request, errorCode, errorMessage) => ({ throttleTimeMs: 0, errorCode, errorMessage }),
  timeoutMs: () => TIMEOUT_MS,
  awaitsAllBrokers: false,
})
