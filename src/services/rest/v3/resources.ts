/** The envelope of v3: every resource has a kind, its own URL, and links to related ones. */
import { AdminError } from '../../../client/index.ts'
import type { Routes } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { restError } from '../errors.ts'
import type { Call } from '../router.ts'

type Path = readonly (string | number)[]

const envelope = {
  kind: s.string,
  metadata: s.named('ResourceMetadata', s.object({ self: s.string, resource_name: s.optional(s.string) })),
  cluster_id: s.string,
}
const listEnvelope = {
  kind: s.string,
  metadata: s.named('ListMetadata', s.object({ self: s.string, next: s.nullable(s.string) })),
}

export const link = s.named('Link', s.object({ related: s.string }))

/** One kind of resource: the schemas of an item and of a list. */
export function kindOf<Of extends s.Fields>(name: string, fields: Of) {
  const kind = `Kafka${name}`
  const item = s.named(kind, s.object({ ...envelope, ...fields })) as s.Schema as s.Schema<Resource<Of>>
  return {
    kind,
    fields,
    item,
    list: s.named(`${kind}List`, s.object({ ...listEnvelope, data: s.array(item) })),
  }
}

type Resource<Of> = s.InferFields<typeof envelope> & s.InferFields<Of>

export interface Kind<Of> {
  readonly kind: string
  readonly fields: Of
}

export interface ClusterCall extends Call {
  readonly clusterId: string
  /** `path` is relative to the cluster. */
  resource<Of>(kind: Kind<Of>, path: Path, fields: NoInfer<s.InferFields<Of>>): Resource<Of>
  list<Item>(
    kind: Kind<unknown>,
    path: Path,
    data: readonly Item[],
  ): s.InferFields<typeof listEnvelope> & { data: readonly Item[] }
  link(...path: Path): s.Infer<typeof link>
}

export type ClusterRoutes = Routes<ClusterCall, '/v3/clusters/:cluster'>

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
    resource: ({ kind }, path, fields) => ({
      kind,
      metadata: { self: urlOf(path), resource_name: crnOf(clusterId, path) },
      cluster_id: clusterId,
      ...fields,
    }),
    list: ({ kind }, path, data) => ({
      kind: `${kind}List`,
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

export function clusterRoutes(
  routes: Routes<Call>,
  fetchClusterId: (call: Call) => Promise<string>,
): ClusterRoutes {
  return routes.under('/v3/clusters/:cluster').around<ClusterCall>(async (call, next) => {
    const clusterId = await fetchClusterId(call)
    if ((call.request.params as { cluster: string }).cluster !== clusterId)
      throw restError('notFound', `Cluster cannot be found. This proxy serves ${clusterId}.`)
    return await next(clusterCall(call, clusterId))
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
