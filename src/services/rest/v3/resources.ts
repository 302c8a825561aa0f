/** The envelope of v3: every resource has a kind, its own URL, and links to related ones. */
import { AdminError } from '../../../client/admin/batch.ts'
import { restError } from '../errors.ts'
import type { AddRoute, Call, Method } from '../router.ts'

type Path = readonly (string | number)[]

export interface ClusterCall extends Call {
  readonly clusterId: string
  /** `path` is relative to the cluster. */
  resource(kind: string, path: Path, fields: object): object
  list(kind: string, path: Path, data: readonly object[]): object
  link(...path: Path): { readonly related: string }
}

export type AddClusterRoute = (
  route: `${Method} ${string}`,
  summary: string,
  handler: (call: ClusterCall) => unknown,
) => void

/** The original's resource names have the singular of each collection. */
function crnOf(clusterId: string, path: Path): string {
  const parts = path.flatMap((part, index) =>
    index % 2 === 1 ? [`/${String(path[index - 1]).replace(/s$/, '')}=${encodeURIComponent(part)}`] : [],
  )
  return `crn:///kafka=${clusterId}${parts.join('')}`
}

export function clusterCall(call: Call, clusterId: string): ClusterCall {
  const urlOf = (path: Path): string =>
    [`${call.baseUrl}/v3/clusters`, ...[clusterId, ...path].map(encodeURIComponent)].join('/')
  return {
    ...call,
    clusterId,
    resource: (kind, path, fields) => ({
      kind: `Kafka${kind}`,
      metadata: { self: urlOf(path), resource_name: crnOf(clusterId, path) },
      cluster_id: clusterId,
      ...fields,
    }),
    list: (kind, path, data) => ({
      kind: `Kafka${kind}List`,
      metadata: { self: urlOf(path), next: null },
      data,
    }),
    link: (...path) => ({ related: urlOf(path) }),
  }
}

/** Returns a function that looks the cluster's id up once. */
export function clusterIdLookup(): (call: Call) => Promise<string> {
  let known: string | null = null
  return async ({ admin }) => (known ??= (await admin.describeCluster()).clusterId) ?? ''
}

export function clusterRouter(
  route: AddRoute,
  clusterIdOf: (call: Call) => Promise<string>,
): AddClusterRoute {
  return (text, summary, handler) =>
    route(text.replace(' ', ' /v3/clusters/:cluster') as Parameters<AddRoute>[0], summary, async (call) => {
      const clusterId = await clusterIdOf(call)
      if (call.path.text('cluster') !== clusterId)
        throw restError('notFound', `Cluster cannot be found. This proxy serves ${clusterId}.`)
      return await handler(clusterCall(call, clusterId))
    })
}

export function found<Item>(item: Item | undefined, what: string): Item {
  if (item === undefined) throw restError('notFound', `${what} cannot be found.`)
  return item
}

/** For a list whose items were described after they were listed. Some may be gone by then, or hidden from the caller. */
export function succeededOnly<Item>(error: unknown): Item[] {
  const isAbsent = ({ code }: { code: string }): boolean =>
    /NOT_FOUND$|^UNKNOWN_TOPIC|AUTHORIZATION_FAILED$/.test(code)
  if (error instanceof AdminError && error.failed.every((failure) => isAbsent(failure.error)))
    return error.succeeded.map(({ value }) => value as Item)
  throw error
}
