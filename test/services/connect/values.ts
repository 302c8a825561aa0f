/** Shortens schemas in tests. */
import { schemas } from '../../../src/services/connect/api/index.ts'

export const struct = (fields, options = {}) =>
  schemas.struct(
    Object.entries(fields).map(([name, schema]) => ({ name, schema })),
    options,
  )
