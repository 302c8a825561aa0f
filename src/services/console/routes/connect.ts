/**
 * Connectors and plugins.
 *
 * Connect has no ACLs, and a connector runs with the worker's rights, files and secrets. So a change needs ALTER on the cluster,
 * with which a user could grant themselves any ACL anyway. Configs reveal the systems around the cluster, so reading needs
 * DESCRIBE_CONFIGS on it.
 */
import { connectorPath } from '../../../formats/connect-client.ts'
import { HttpError } from '../../common/http/errors.ts'
import { printExactJson } from '../../connect/console-entry.ts'
import type { CallConnect } from '../connect/connect-client.ts'
import { Connectors } from '../connect/connectors.ts'
import type { Session } from '../sessions/session.ts'
import { allows, clusterRights } from './rights.ts'
import type { Router } from './router.ts'

async function mayRead({ cluster }: Session): Promise<void> {
  const rights = await clusterRights(cluster)
  if (!allows(rights, 'ALTER') && !allows(rights, 'DESCRIBE_CONFIGS'))
    throw new HttpError(
      403,
      'To see Connect, you need DESCRIBE and DESCRIBE_CONFIGS, or ALTER, on the cluster.',
    )
}

async function mayChange({ cluster }: Session): Promise<void> {
  if (!allows(await clusterRights(cluster), 'ALTER'))
    throw new HttpError(403, 'To change connectors, you need ALTER on the cluster.')
}

export function addConnectRoutes(router: Router, call: CallConnect): void {
  const connectors = new Connectors(call)
  const read: Router['add'] = (name, handler) => router.add(name, handler, mayRead)
  const change: Router['add'] = (name, handler) => router.add(name, handler, mayChange)
  const send = async (method: Parameters<CallConnect>[0], name: string, part?: string): Promise<void> =>
    void (await call(method, connectorPath(name, part)))

  read('connectors', () => connectors.list())
  read('connector', ({ input }) => connectors.describe(input.name))
  read('connector/offsets', async ({ input }) => {
    type Offsets = { offsets: { partition: object; offset: object }[] }
    const { offsets } = await call<Offsets>('GET', connectorPath(input.name, '/offsets'))
    return offsets.map(({ partition, offset }) => ({
      partition: printExactJson(partition),
      offset: printExactJson(offset),
    }))
  })
  read('plugins', async () => {
    type Plugin = { class: string; type: string; version?: string }
    const plugins = await call<Plugin[]>('GET', '/connector-plugins?connectorsOnly=false')
    return plugins.map(({ class: name, type, version = null }) => ({ name, type, version }))
  })
  read('plugin', ({ input }) => connectors.keysOf(input.name))

  change('connector/validate', ({ input }) => connectors.validate(input.name, input.config))
  change('connector/create', ({ input }) => connectors.create(input.name, input.config))
  change('connector/update', ({ input }) => connectors.update(input.name, input.config))
  change('connector/pause', ({ input }) => send('PUT', input.name, '/pause'))
  change('connector/resume', ({ input }) => send('PUT', input.name, '/resume'))
  change('connector/stop', ({ input }) => send('PUT', input.name, '/stop'))
  change('connector/restart', ({ input }) =>
    send('POST', input.name, `/restart?includeTasks=true&onlyFailed=${input.onlyFailed}`),
  )
  change('connector/restart-task', ({ input }) => send('POST', input.name, `/tasks/${input.task}/restart`))
  change('connector/reset-offsets', ({ input }) => send('DELETE', input.name, '/offsets'))
  change('connector/delete', ({ input }) => send('DELETE', input.name))
}
