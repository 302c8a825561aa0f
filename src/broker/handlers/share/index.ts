/** The APIs of share partitions and the share coordinator (KIP-932). */

import type { Handler } from '../common/handler.ts'
import { shareAcknowledgeHandler } from './share-acknowledge.ts'
import { shareFetchHandler } from './share-fetch.ts'
import { shareGroupStateHandlers } from './share-group-state.ts'

export const shareHandlers: readonly Handler[] = [
  shareFetchHandler,
  shareAcknowledgeHandler,
  ...shareGroupStateHandlers,
]
