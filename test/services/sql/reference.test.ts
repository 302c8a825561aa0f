/** The function reference matches the functions. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { functionReference, REFERENCE_FILE } from '../../../tools/sql-functions.ts'

it('docs/reference/sql-functions.md is current; if not, run node tools/sql-functions.ts', () => {
  expect(readFileSync(REFERENCE_FILE, 'utf8')).toBe(functionReference())
})
