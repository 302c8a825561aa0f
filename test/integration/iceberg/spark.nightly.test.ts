/** Runs `npm run interop -- iceberg`, in which Spark reads, changes and maintains the Iceberg sink's tables. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { execute } from '../../support/processes.ts'
import { hasMaven } from '../client-kafka.ts'

const SCENARIO = join(import.meta.dirname, '../../interop/scenarios/iceberg.ts')

// The first run downloads Spark.
it.runIf(hasMaven)('shares tables with Spark', { timeout: 1_200_000 }, async () => {
  expect(await execute([process.execPath, SCENARIO])).toContain('OK: each row is there once')
})
