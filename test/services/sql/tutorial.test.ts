/** Runs each `sql` block of the tutorial, and compares its output with the `text` block that follows it. */
import { expect, it } from 'vitest'
import { sqlTutorialSteps } from '../../docs/sql-tutorial.ts'
import { startSqlCluster } from './servers.ts'
import { sluiceSql } from './shell-support.ts'

it('docs/start/sql-tutorial.md shows what a server returns', async () => {
  await using cluster = await startSqlCluster()
  const { virtual } = cluster
  const server = await cluster.start()
  for (const { input, out } of sqlTutorialSteps()) {
    const run = () => virtual.run(sluiceSql(['--server', server.url], { input, shellHost: virtual.world }))
    if (out === undefined) expect(await run()).toMatchObject({ errors: '', code: 0 })
    else await virtual.until(async () => expect(await run()).toEqual({ out, errors: '', code: 0 }), 20_000)
  }
})
