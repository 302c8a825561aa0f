/** Runs each `sql` block of the tutorial, and compares its output with the `text` block that follows it. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { startSqlCluster } from './servers.ts'
import { sluiceSql } from './shell-support.ts'

it('docs/start/sql-tutorial.md shows what a server returns', async () => {
  await using cluster = await startSqlCluster()
  const { virtual } = cluster
  const server = await cluster.start()
  const page = readFileSync(new URL('../../../docs/start/sql-tutorial.md', import.meta.url), 'utf8')
  const blocks = [...page.matchAll(/```sql\n([^`]*)```(?:\s*```text\n([^`]*)```)?/g)]
  expect(blocks.filter(([, , out]) => out).length).toBe(page.split('```text').length - 1)
  // Each block is a session of its own here, so it repeats the earlier SET statements.
  let settings = ''
  for (const [, sql, out] of blocks) {
    const run = () =>
      virtual.run(sluiceSql(['--server', server.url], { input: settings + sql, shellHost: virtual.world }))
    if (out === undefined) expect(await run()).toMatchObject({ errors: '', code: 0 })
    else await virtual.until(async () => expect(await run()).toEqual({ out, errors: '', code: 0 }), 20_000)
    settings += sql.match(/^SET .*\n/gm)?.join('') ?? ''
  }
})
