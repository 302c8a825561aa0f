/** The APIs of share partitions and of the share coordinator. */
import type { Row } from '../row.ts'

export const shareRows: readonly Row[] = []
