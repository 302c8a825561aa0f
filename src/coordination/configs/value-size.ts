/** Checks that config values fit into a metadata record. Lists of throttled replicas can reach the limit. */
import { errorCode } from '../../protocol/errors.ts'
import type { Problem } from '../problem.ts'

const VALUE_BYTES_MAX = 32_767

export function valueSizeProblem(values: Iterable<string | null>): Problem | undefined {
  for (const value of values)
    if (value !== null && Buffer.byteLength(value) > VALUE_BYTES_MAX)
      return {
        errorCode: errorCode.INVALID_CONFIG,
        errorMessage: `The configuration value cannot be added because it exceeds the maximum value size of ${VALUE_BYTES_MAX} bytes.`,
      }
  return undefined
}
