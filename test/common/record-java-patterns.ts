/**
 * Runs generated regular expressions and time patterns in Java 17, and prints those for which Sluice has another result.
 *
 *   node test/common/record-java-patterns.ts             rewrites what java-patterns.test.ts replays
 *   node test/common/record-java-patterns.ts SEED COUNT  only compares, and exits with 1 on a difference
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import { executeSync } from '../support/processes.ts'
import { printCases, RECORDED, regexCases, resultOf } from './pattern-cases.ts'

const [seed = 1, count = 3_000] = process.argv.slice(2).map(Number)
const lineOf = (words: string[]) => words.map(encodeURIComponent).join('\t')

function withJavaResults(cases: string[][]): string[][] {
  const oracle = join(import.meta.dirname, '../interop/support/java/PatternOracle.java')
  const input = cases.map(lineOf).join('\n')
  const results = executeSync(['java', oracle], { input }).split('\n')
  return cases.map((words, index) => [...words, decodeURIComponent(results[index])])
}

/** Java can find an empty match inside a surrogate pair, which Sluice never splits. */
function splitsPair([operation, , text, , result]: string[]): boolean {
  if (operation === 'replace') return result.includes('?')
  return result.split(/[ ,]/).some((at) => /[\udc00-\udfff]/.test(text[at] ?? ''))
}

const zoneNames = Intl.supportedValuesOf('timeZone').flatMap((zone, index) => [
  ['print', 'z', `2025-0${index % 2 ? 1 : 7}-15T00:00:00Z`, zone],
  ['print', 'zzzz', `2025-0${index % 2 ? 7 : 1}-15T00:00:00Z`, zone],
])
const printed = withJavaResults([
  ...(await fc.sample(printCases, { seed, numRuns: count / 2 })),
  ...zoneNames,
])

// What Java has printed is parsed as it is, and with one digit changed. Sluice also parses some patterns whose output Java cannot.
const parsed = withJavaResults(
  printed.slice(0, count / 2).map(([, pattern, , zone, text]) => ['parse', pattern, text, zone]),
).filter((row) => row[4] !== 'refused')
const changed = parsed.map(([operation, pattern, text, zone], index) => {
  const at = index % (text.length || 1)
  return [operation, pattern, text.slice(0, at) + text.slice(at).replace(/\d/, String(index % 10)), zone]
})

const rows = [
  ...withJavaResults(await fc.sample(regexCases, { seed, numRuns: count })).filter((row) => !splitsPair(row)),
  ...printed,
  ...parsed,
  ...withJavaResults(changed),
]
if (process.argv.length === 2) writeFileSync(RECORDED, gzipSync(rows.map(lineOf).join('\n')))

const totals = {}
for (const row of rows) {
  const result = resultOf(row)
  const verdict = result === row[4] ? 'same' : result === 'refused' ? 'refused' : 'different'
  totals[`${row[0]} ${verdict}`] = (totals[`${row[0]} ${verdict}`] ?? 0) + 1
  if (verdict !== 'different') continue
  console.log(JSON.stringify(row), result)
  process.exitCode = 1
}
console.log(totals)
