/** The one broker of a shared address has the log directories of all nodes. `2:/data` is the directory `/data` of node 2. */
import { CLUSTER_NAME } from '../../../coordination/acls/acl.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import { anyErrorResponse } from '../any-error-response.ts'
import { type Call, type Handler, permissionsOf } from '../common/handler.ts'
import { type Body, requestNode } from './node-requests.ts'

const NODE_PREFIX = /^(\d+):/

/** Returns null for a client without the right. This node then denies it, so that it learns nothing about the others. */
export function serveAtLogDirs(handler: Handler, request: Body, call: Call<unknown>): Promise<Body> | null {
  const isDescribe = handler.api.key === describeLogDirs.key
  const permissions = permissionsOf(call, handler.api.name)
  if (!permissions.allows(isDescribe ? 'DESCRIBE' : 'ALTER', 'Cluster', CLUSTER_NAME)) return null
  return isDescribe ? describe(handler, request, call) : alter(handler, request, call)
}

function requestRunningNode(
  handler: Handler,
  request: Body,
  call: Call<unknown>,
  nodeId: number,
): Promise<Body | null> {
  const isCurrent = (): boolean => call.broker.quorum.image.brokers.get(nodeId)?.fenced === false
  return isCurrent() ? requestNode(handler, request, call, nodeId, { isCurrent }) : Promise.resolve(null)
}

/** A node that does not respond appears as a failed directory, so that a sum of sizes does not pass for complete. */
async function describe(handler: Handler, request: Body, call: Call<unknown>): Promise<Body> {
  const unavailable = {
    errorCode: 0,
    results: [{ errorCode: errorCode.KAFKA_STORAGE_ERROR, logDir: '', topics: [] }],
  }
  const responses = await Promise.all(
    [...call.broker.quorum.image.brokers.keys()].map(async (nodeId) => {
      const response = (await requestRunningNode(handler, request, call, nodeId)) ?? unavailable
      const results = (response.results as Body[]).map((result) => ({
        ...result,
        logDir: `${nodeId}:${result.logDir}`,
      }))
      return { throttleTimeMs: 0, errorCode: response.errorCode, results }
    }),
  )
  return (
    responses.find((response) => response.errorCode !== 0) ?? {
      throttleTimeMs: 0,
      errorCode: 0,
      results: responses.flatMap(({ results }) => results),
    }
  )
}

async function alter(handler: Handler, request: Body, call: Call<unknown>): Promise<Body> {
  const results: Body[] = []
  for (const { path, topics } of request.dirs as { path: string; topics: unknown }[]) {
    const [prefix = '', nodeId] = NODE_PREFIX.exec(path) ?? []
    const forNode = { dirs: [{ path: path.slice(prefix.length), topics }] }
    const response =
      (await requestRunningNode(handler, forNode, call, Number(nodeId))) ??
      (anyErrorResponse(handler.api, forNode, errorCode.LOG_DIR_NOT_FOUND, call.apiVersion) as Body)
    results.push(...(response.results as Body[]))
  }
  return { throttleTimeMs: 0, results }
}
