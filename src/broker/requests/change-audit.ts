/** Writes the administrative requests that changed something, or may have, to the audit log. */

import { offsetsText } from '../../common/reports/corruption.ts'
import { formatAcl } from '../../coordination/acls/acl.ts'
import { configResourceType } from '../../coordination/configs/definition.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import { balance, balanceAction } from '../../protocol/extensions/balance.ts'
import { discardCorrupt } from '../../protocol/extensions/verification.ts'
import { addRaftVoter } from '../../protocol/messages/add-raft-voter.ts'
import { alterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import { alterConfigs } from '../../protocol/messages/alter-configs.ts'
import { alterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { alterReplicaLogDirs } from '../../protocol/messages/alter-replica-log-dirs.ts'
import { alterShareGroupOffsets } from '../../protocol/messages/alter-share-group-offsets.ts'
import { alterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { createAcls } from '../../protocol/messages/create-acls.ts'
import { createDelegationToken } from '../../protocol/messages/create-delegation-token.ts'
import { createPartitions } from '../../protocol/messages/create-partitions.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { deleteAcls } from '../../protocol/messages/delete-acls.ts'
import { deleteGroups } from '../../protocol/messages/delete-groups.ts'
import { deleteRecords } from '../../protocol/messages/delete-records.ts'
import { deleteShareGroupOffsets } from '../../protocol/messages/delete-share-group-offsets.ts'
import { deleteTopics } from '../../protocol/messages/delete-topics.ts'
import { electLeaders } from '../../protocol/messages/elect-leaders.ts'
import { expireDelegationToken } from '../../protocol/messages/expire-delegation-token.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { offsetDelete } from '../../protocol/messages/offset-delete.ts'
import { removeRaftVoter } from '../../protocol/messages/remove-raft-voter.ts'
import { renewDelegationToken } from '../../protocol/messages/renew-delegation-token.ts'
import { unregisterBroker } from '../../protocol/messages/unregister-broker.ts'
import { updateFeatures } from '../../protocol/messages/update-features.ts'
import { formatPrincipal } from '../../protocol/principal.ts'
import type { Fields, StructValue } from '../../protocol/schema/field.ts'
import type { Api } from '../../protocol/schema/message.ts'
import type { AuditLog } from '../security/audit-log.ts'
import type { RequestInterceptor } from './interceptor.ts'

type Describe = (request: unknown, response: unknown) => readonly string[]

function audited<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  describe: (request: StructValue<Q>, response: StructValue<R>) => readonly string[],
): [number, Describe] {
  return [api.key, describe as Describe]
}

function topicNames({ topics }: { readonly topics: readonly { readonly name: string }[] }): string[] {
  return topics.map(({ name }) => `topic ${name}`)
}

function shareGroupTopics(request: {
  readonly groupId: string
  readonly topics: readonly { readonly topicName: string }[]
}): string[] {
  return [`group ${request.groupId}`, ...request.topics.map(({ topicName }) => `topic ${topicName}`)]
}

/** These requests name their token only by its HMAC, which is a secret. */
function tokenExpiry({ expiryTimestampMs }: { readonly expiryTimestampMs: bigint }): string[] {
  return [`delegation token (expiry timestamp ${expiryTimestampMs})`]
}

/** Only the names: a value may be a secret. */
function configNames(resource: {
  resourceType: number
  resourceName: string
  configs: readonly { name: string }[]
}): string {
  const type = Object.entries(configResourceType).find(([, id]) => id === resource.resourceType)?.[0]
  return `${type} ${resource.resourceName || '<default>'} (${resource.configs.map(({ name }) => name).join(', ')})`
}

const AUDITED: ReadonlyMap<number, Describe> = new Map([
  audited(createTopics, topicNames),
  audited(createPartitions, topicNames),
  audited(deleteRecords, topicNames),
  audited(discardCorrupt, ({ topic, partition }, { lost = [] }) => {
    const discarded = lost.filter(({ keptAt }) => keptAt !== null).map(offsetsText)
    return [`partition ${topic}-${partition} (${discarded.join(', ') || 'no offsets'})`]
  }),
  audited(alterPartitionReassignments, topicNames),
  audited(deleteTopics, (_, { responses }) =>
    responses.map(({ name, topicId }) => `topic ${name ?? topicId}`),
  ),
  audited(alterReplicaLogDirs, ({ dirs }) => dirs.flatMap(topicNames)),
  audited(
    electLeaders,
    ({ topicPartitions }) => topicPartitions?.map(({ topic }) => `topic ${topic}`) ?? ['all topics'],
  ),
  audited(alterConfigs, ({ resources }) => resources.map(configNames)),
  audited(incrementalAlterConfigs, ({ resources }) => resources.map(configNames)),
  audited(deleteGroups, ({ groupsNames }) => groupsNames.map((name) => `group ${name}`)),
  audited(offsetDelete, (request) => [`group ${request.groupId}`, ...topicNames(request)]),
  audited(alterShareGroupOffsets, shareGroupTopics),
  audited(deleteShareGroupOffsets, shareGroupTopics),
  audited(balance, ({ action, topics }) =>
    action === balanceAction.describe
      ? []
      : [`${Object.keys(balanceAction)[action]} ${topics.join(', ')}`.trim()],
  ),
  audited(unregisterBroker, ({ brokerId }) => [`broker ${brokerId}`]),
  audited(addRaftVoter, ({ voterId }) => [`voter ${voterId}`]),
  audited(removeRaftVoter, ({ voterId }) => [`voter ${voterId}`]),
  audited(updateFeatures, ({ featureUpdates }) =>
    featureUpdates.map((to) => `${to.feature}=${to.maxVersionLevel}`),
  ),
  audited(createAcls, ({ creations }) =>
    creations.map((acl) => formatAcl({ ...acl, patternType: acl.resourcePatternType })),
  ),
  audited(deleteAcls, (_, { filterResults }) =>
    filterResults.flatMap(({ matchingAcls }) => matchingAcls.map(formatAcl)),
  ),
  audited(alterUserScramCredentials, ({ upsertions, deletions }) => [
    ...upsertions.map(({ name }) => `set user ${name}`),
    ...deletions.map(({ name }) => `delete user ${name}`),
  ]),
  audited(createDelegationToken, (_, token) => [
    `delegation token ${token.tokenId} of ${formatPrincipal(token)}`,
  ]),
  audited(renewDelegationToken, (_, response) => tokenExpiry(response)),
  audited(expireDelegationToken, (_, response) => tokenExpiry(response)),
  audited(alterClientQuotas, ({ entries }) =>
    entries.map(({ entity, ops }) => {
      const parts = entity.map((part) => `${part.entityType} ${part.entityName ?? '<default>'}`)
      return `${parts.join(' ')} (${ops.map((op) => `${op.key}=${op.remove ? '' : op.value}`).join(', ')})`
    }),
  ),
])

/** The error codes of a response's innermost results. */
function resultCodes(value: unknown): number[] {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return []
  const inner = Object.values(value).flatMap(resultCodes)
  const own = (value as { readonly errorCode?: number }).errorCode
  return own === undefined || (own === errorCode.NONE && inner.length > 0) ? inner : [own]
}

export function changeAudit(audit: Pick<AuditLog, 'changed'>): RequestInterceptor {
  return {
    onResponse(body, { api, request, principal, clientAddress }) {
      const describe = AUDITED.get(api.key)
      if (describe === undefined || (request as { readonly validateOnly?: boolean }).validateOnly) return body
      const codes = new Set(resultCodes(body))
      // Refused requests stay out, so that a client without rights cannot use up the rate limit.
      const mayHaveChanged = codes.has(errorCode.NONE) || codes.has(errorCode.REQUEST_TIMED_OUT)
      const resources = mayHaveChanged ? describe(request, body) : []
      if (resources.length > 0)
        audit.changed({
          principal,
          address: clientAddress,
          api: api.name,
          resources: resources.join('; '),
          result: [...codes].map(errorName).join(', '),
        })
      return body
    },
  }
}
