/** Runs each `sql` block of the tutorial, and compares its output with the `text` block that follows it. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { sluiceSql, startSqlServer } from './shell-support.ts'

it('docs/sql-tutorial.md shows what a server returns', { timeout: 90_000 }, async () => {
  await using cluster = await startCluster()
  await using server = await startSqlServer(cluster)
  const page = readFileSync(new URL('../../../docs/sql-tutorial.md', import.meta.url), 'utf8')
  const blocks = [...page.matchAll(/```sql\n([^`]*)```(?:\s*```text\n([^`]*)```)?/g)]
  expect(blocks.filter(([, , out]) => out).length).toBe(page.split('```text').length - 1)
  // Each block is a session of its own here, so it repeats the earlier SET statements.
  let settings = ''
  for (const [, sql, out] of blocks) {
    const run = () => sluiceSql(['--server', server.url], { input: settings + sql })
    if (out === undefined) expect(await run()).toMatchObject({ errors: '', code: 0 })
    else await expect.poll(run, { timeout: 20_000 }).toEqual({ out, errors: '', code: 0 })
    settings += sql.match(/^SET .*\n/gm)?.join('') ?? ''
  }
})
