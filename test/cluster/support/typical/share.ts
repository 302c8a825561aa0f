/** The APIs of share partitions and of the share coordinator. */
import type { TypicalRequest } from './typical.ts'

export const shareRequests: readonly TypicalRequest[] = []
