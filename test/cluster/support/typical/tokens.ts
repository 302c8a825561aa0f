/** The delegation token APIs. */
import type { TypicalRequest } from './typical.ts'

export const tokenRequests: readonly TypicalRequest[] = []
