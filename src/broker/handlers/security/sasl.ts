/** SaslHandshake and SaslAuthenticate. */
import type { Handler } from '../common/handler.ts'

export const saslHandlers: readonly Handler[] = []
