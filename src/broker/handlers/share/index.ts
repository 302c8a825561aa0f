/** The APIs of share partitions and the share coordinator (KIP-932). */

import type { Handler } from '../common/handler.ts'

export const shareHandlers: readonly Handler[] = []
