/** The connectors' pipeline at full size: `npm run faults -- connect-pipeline [ROWS]`. Needs CONNECTOR_SERVERS. */
import { runPipeline } from '../../integration/connectors/pipeline.ts'
import { startMysql, startPostgres, startSearch } from '../../integration/connectors/servers.ts'

await using cleanup = new AsyncDisposableStack()
const servers = {}
for (const [name, start] of Object.entries({
  mysql: startMysql,
  postgres: startPostgres,
  search: startSearch,
}))
  servers[name] = cleanup.adopt(await start(), (server) => server.close())
const startMs = Date.now()
await runPipeline(servers, Number(process.argv[2] ?? 1_000_000), (line) =>
  console.log(`${Math.round((Date.now() - startMs) / 1000)} s: ${line}`),
)
