/** The APIs of share partitions and the share coordinator (KIP-932). */

import type { Handler } from '../common/handler.ts'
import { shareGroupStateHandlers } from './share-group-state.ts'

export const shareHandlers: readonly Handler[] = [...shareGroupStateHandlers]
