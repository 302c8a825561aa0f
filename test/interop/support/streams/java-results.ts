/** Runs generated cases on Java's TopologyTestDriver. Its results are cached by case, in the temporary directory. */
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { executeSync } from '../../../support/processes.ts'
import { java } from '../programs.ts'

/** Among the first 1,100 seeds. */
export const KNOWN_DIFFERENCES = [
  // One record reaches both sides of a join through two repartition topics.
  ...[11, 161, 236, 243, 437, 607, 681, 722, 816, 1041, 1093],
  // Java fails, because two of its generated names clash.
  ...[35, 118, 298, 327, 478, 499, 522, 718, 798, 1076, 1089],
]

const CACHE = join(tmpdir(), 'sluice-interop/streams-results')

/** Adds `expected` to each case: a line per input, or an error. */
export function javaResults(cases) {
  const oracle = readFileSync(join(import.meta.dirname, '../java/StreamsOracle.java'), 'utf8')
  const textOf = ({ steps, inputs }) => [...steps, ...inputs, 'end\n'].join('\n')
  const fileOf = (one) =>
    join(
      CACHE,
      createHash('sha256')
        .update(oracle + textOf(one))
        .digest('hex'),
    )

  const missing = cases.filter((one) => !existsSync(fileOf(one)))
  if (missing.length > 0) {
    const command = java('StreamsOracle')
    const input = missing.map(textOf).join('')
    const results = executeSync(command, { input }).split(/^end\n/m)
    mkdirSync(CACHE, { recursive: true })
    for (const [index, one] of missing.entries()) writeFileSync(fileOf(one), results[index])
  }
  return cases.map((one) => ({
    ...one,
    expected: readFileSync(fileOf(one), 'utf8').split('\n').slice(0, -1),
  }))
}
