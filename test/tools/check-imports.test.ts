/** The import check of `npm run check` reports each kind of broken import, and no valid one. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { tryExecuteSync } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'

const CHECK = join(import.meta.dirname, '../../tools/check-imports.ts')

function check(script: string) {
  const cwd = testDirectory()
  writeFileSync(
    join(cwd, 'a.ts'),
    'export const value = 1; export interface Shape {}; export default 2; throw 3',
  )
  writeFileSync(join(cwd, 'all.ts'), "export * from './a.ts'")
  writeFileSync(join(cwd, 'script.ts'), script)
  return tryExecuteSync([process.execPath, CHECK, '.'], { cwd })
}

it('accepts valid imports without running them', () => {
  const result = check(`
    import two, * as namespace from './a.ts'
    import { value, type Shape } from './all.ts'
    import { type PathLike, statSync } from 'node:fs'
    import { Client } from 'sluice/client'
    export { two }
    const { value: renamed } = await import('./a.ts')`)
  expect(result).toMatchObject({ code: 0, stderr: '' })
})

it('reports every broken import', () => {
  const { code, stderr } = check(`
    // Positions must survive text such as ≤ 3 µs.
    import './a.js'
    import 'absent-package'
    import two, { gone, Shape, type Gone } from './all.ts'
    import { readAll } from 'node:fs'
    import { Absent } from 'sluice/client'
    export { forwarded } from './a.ts'
    const { lazy } = await import('./a.ts')`)
  expect(code).toBe(1)
  expect(stderr.trim().split('\n')).toEqual([
    "script.ts: './a.js' does not resolve: no such file",
    expect.stringContaining("script.ts: 'absent-package' does not resolve"),
    "script.ts: './all.ts' has no export named default",
    "script.ts: './all.ts' has no export named gone",
    "script.ts: './all.ts' exports Shape only as a type",
    "script.ts: './all.ts' has no export named Gone",
    "script.ts: 'node:fs' has no export named readAll",
    "script.ts: 'sluice/client' has no export named Absent",
    "script.ts: './a.ts' has no export named forwarded",
    "script.ts: './a.ts' has no export named lazy",
  ])
})
