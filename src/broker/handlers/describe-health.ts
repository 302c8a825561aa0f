/**
 * DescribeHealth (1002): Sluice's API for `sluice cluster health`. A broker responds from what it knows, unless it knows
 * that its metadata is stale. It then forwards the request to the controller.
 */

import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import type { PartitionState } from '../../coordination/metadata/describe/partition-health.ts'
import { errorCode } from '../../protocol/errors.ts'
import { describeHealth } from '../../protocol/extensions/describe-health.ts'
import type { Input } from '../../protocol/schema/field.ts'
import { limits } from '../../runtime/limits.ts'
import type { HealthReport } from '../controller/cluster-health.ts'
import type { ControllerCommand } from '../controller/commands/command.ts'
import { accessStateOf, writeAccessState } from '../security/access-state.ts'
import { dependsOn, needsNamedRight, publicAccess } from './common/access.ts'
import { type AccessTo, continueAfter, serve } from './common/handler.ts'

type Response = Input<typeof describeHealth.response>

/** Leaves time for this broker's own response within the CLI's deadline. */
const FORWARD_TIMEOUT_MS = 2_000

export const describeHealthError = (_request: unknown, code: number, errorMessage: string | null) => ({
  throttleTimeMs: 0,
  errorCode: code,
  errorMessage,
})

function responseOf(reportingNodeId: number, report: HealthReport): Response {
  const countOf = (wanted: PartitionState): number =>
    report.partitions.filter(({ state }) => state === wanted).length
  const unwritable = report.partitions.filter(
    ({ state }) => state === 'under-min-isr' || state === 'unwritable',
  )
  return {
    ...describeHealthError(null, errorCode.NONE, null),
    ...report,
    reportingNodeId,
    nodes: report.nodes.map((node) => ({ ...node, interruptedTopicCount: node.interruptedTopics.length })),
    unwritableTopics: [...Map.groupBy(unwritable, ({ topic }) => topic)].map(([topic, { length }]) => ({
      topic,
      partitionCount: length,
    })),
    impairedPartitions: report.nodes.flatMap(({ nodeId: brokerId, impairments }) =>
      impairments.flatMap(({ cause, partitions = [] }) =>
        partitions.map((id) => ({ brokerId, cause, ...id })),
      ),
    ),
    offlineCount: countOf('offline'),
    underMinIsrCount: countOf('under-min-isr'),
    unwritableCount: countOf('unwritable'),
    underReplicatedCount: countOf('under-replicated'),
  }
}

function listing(response: Response, isVisible: (topic: string) => boolean): Response {
  const visible = (response.partitions ?? []).filter(({ topic }) => isVisible(topic))
  return {
    ...response,
    partitions: visible.slice(0, limits.healthPartitionsListedMax),
    nodes: (response.nodes ?? []).map((node) => ({
      ...node,
      interruptedTopics: (node.interruptedTopics ?? [])
        .filter(isVisible)
        .slice(0, limits.healthTopicsPerNodeMax),
    })),
    corruptions: (response.corruptions ?? []).filter(({ topic }) => isVisible(topic)),
    impairedPartitions: (response.impairedPartitions ?? []).filter(({ topic }) => isVisible(topic)),
    unwritableTopics: response.unwritableTopics?.filter(({ topic }) => isVisible(topic)) ?? null,
  }
}

export const describeHealthCommand: ControllerCommand<
  typeof describeHealth.request.fields,
  typeof describeHealth.response.fields
> = {
  api: describeHealth,
  timeoutMs: () => FORWARD_TIMEOUT_MS,
  errorResponse: describeHealthError,
  execute: async (_request, context) =>
    listing(responseOf(context.node.nodeId, context.describeHealth()), () => true),
}

/** Every client gets metadata, so every client may know that it is stale. Which voters are down is part of the report. */
function quorumResponse(nodeId: number, problem: string | null, mayDescribe: boolean): Response {
  return {
    ...describeHealthError(null, errorCode.NONE, null),
    reportingNodeId: nodeId,
    quorumProblem:
      problem === null || mayDescribe ? problem : `Node ${nodeId} has no working controller quorum.`,
  }
}

const access: AccessTo<typeof describeHealth> = dependsOn(({ isQuorumOnly }) =>
  isQuorumOnly ? publicAccess() : needsNamedRight('DESCRIBE', describeHealthError),
)

export const describeHealthHandler = serve(describeHealth, access, (request, call, permissions) => {
  const { health, config, controller, quorum } = call.broker
  const reply = (response: Response = responseOf(config.nodeId, health.report())): void =>
    call.reply(listing(response, (topic) => permissions.allows('DESCRIBE', 'Topic', topic)))
  if (request.isQuorumOnly)
    call.reply({
      ...quorumResponse(
        config.nodeId,
        health.quorumProblem(),
        permissions.allows('DESCRIBE', 'Cluster', CLUSTER_NAME),
      ),
      _unknownTaggedFields: permissions.allows('CLUSTER_ACTION', 'Cluster', CLUSTER_NAME)
        ? writeAccessState(accessStateOf(quorum))
        : [],
    })
  else if (!health.isStale) reply()
  else
    continueAfter(
      call,
      controller.call(describeHealthCommand, describeHealth.versions.max, request),
      (forwarded) => reply(forwarded.errorCode === errorCode.NONE ? forwarded : undefined),
    )
})
