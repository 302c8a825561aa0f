/** The delegation token APIs. */
import type { Row } from '../row.ts'

export const tokenRows: readonly Row[] = []
