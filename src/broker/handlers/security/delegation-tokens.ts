/** The APIs of delegation tokens (KIP-48). */

import type { Handler } from '../common/handler.ts'

export const tokenHandlers: readonly Handler[] = []
