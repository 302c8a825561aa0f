/** UpdateBackup (1007), UpdateTiers (1008) and UpdateBucket (1014): what is in the object store. Only nodes can send them. */

import { decideUpdateBackup } from '../../../coordination/backup/backup-state.ts'
import { decideUpdateBucket } from '../../../coordination/object-store/update-bucket.ts'
import { decideUpdateTiers } from '../../../coordination/tiering/update-tiers.ts'
import { updateBackup } from '../../../protocol/extensions/backup.ts'
import { updateBucket } from '../../../protocol/extensions/bucket.ts'
import { updateTiers } from '../../../protocol/extensions/tier.ts'
import { decisionCommand } from './command.ts'

const TIMEOUT_MS = 5_000

export const updateBackupCommand = decisionCommand(updateBackup, {
  decide: (image, request, { node }) => decideUpdateBackup(image, request, node),
  errorResponse: (_request, errorCode, errorMessage) => ({ throttleTimeMs: 0, errorCode, errorMessage }),
  timeoutMs: () => TIMEOUT_MS,
  awaitsAllBrokers: false,
})

export const updateTiersCommand = decisionCommand(updateTiers, {
  decide: (image, request, { node }, nextOffset) => decideUpdateTiers(image, request, node, nextOffset),
  errorResponse: (_request, errorCode, errorMessage) => ({ errorCode, errorMessage, errorCodes: [] }),
  timeoutMs: () => TIMEOUT_MS,
  awaitsAllBrokers: false,
})

export const updateBucketCommand = decisionCommand(updateBucket, {
  decide: (image, request, { node }, nextOffset) => decideUpdateBucket(image, request, node, nextOffset),
  errorResponse: (_request, errorCode, errorMessage) => ({ errorCode, errorMessage }),
  timeoutMs: () => TIMEOUT_MS,
  awaitsAllBrokers: false,
})
