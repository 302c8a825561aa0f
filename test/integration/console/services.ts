/** A node with the registry, Connect, SQL and a console, all in the test's process. */
import { startCluster } from '../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { registryService } from '../../../src/services/registry/registry.ts'
import { startWorker } from '../../services/connect/support.ts'
import { sluiceSql, startSqlServer } from '../../services/sql/shell-support.ts'
import { serviceContext } from '../../services/support.ts'

export async function startServices(options = {}) {
  const directory = temporaryDirectory('console-services-')
  const cluster = await startCluster(options)
  const [registry, worker, server] = await Promise.all([
    registryService.start(serviceContext(cluster)),
    startWorker(cluster, { 'allowed.directories': directory.path }),
    startSqlServer(cluster),
  ])
  const service = await startConsole(
    serviceContext(cluster, {
      'schema.registry.url': registry.url,
      'connect.url': worker.url,
      'sql.url': server.url,
    }),
  )
  return {
    cluster,
    worker,
    url: service.url,
    directory: directory.path,
    sql: async (text: string) => (await sluiceSql(['--server', server.url, '-e', text])).out,
    async close() {
      await Promise.all([service, registry, worker, server].map((one) => one.close()))
      await cluster.close()
      directory.remove()
    },
  }
}
