/** Admin operations on ACLs. All parts of an ACL are the protocol's codes. */

import { errorCode } from '../../../protocol/errors.ts'
import { type CreateAclsRequest, createAcls } from '../../../protocol/messages/create-acls.ts'
import { type DeleteAclsRequestInput, deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { type DescribeAclsRequestInput, describeAcls } from '../../../protocol/messages/describe-acls.ts'
import { describeConfigs } from '../../../protocol/messages/describe-configs.ts'
import { brokerError, type ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import { type BatchOptions, checked, runBatch } from '../batch.ts'
import { resourceTypes } from '../configs.ts'

export interface AclBinding extends Omit<CreateAclsRequest['creations'][number], 'resourcePatternType'> {
  readonly patternType: number
}

type Outcome = { readonly errorCode: number; readonly errorMessage: string | null }

function aclError({ errorCode: code, errorMessage }: Outcome, action: string, needs: string): ClientError {
  const subject = `cannot ${action} ACLs`
  if (code === errorCode.SECURITY_DISABLED)
    return brokerError(
      code,
      subject,
      'the cluster has no authorizer; set authorizer.class.name on every node',
    )
  if (code === errorCode.CLUSTER_AUTHORIZATION_FAILED)
    return brokerError(code, subject, `this needs ${needs} on the cluster`)
  return brokerError(code, subject, errorMessage)
}

export async function listAcls(cluster: Cluster, filter: DescribeAclsRequestInput): Promise<AclBinding[]> {
  const response = await cluster.request(null, describeAcls, filter)
  if (response.errorCode !== 0) throw aclError(response, 'list', 'DESCRIBE')
  return response.resources.flatMap(({ acls, ...resource }) =>
    acls.map((entry) => ({ ...resource, ...entry })),
  )
}

export async function createBindings<Item>(
  cluster: Cluster,
  acls: readonly Item[],
  bindingOf: (acl: Item) => AclBinding,
  options: BatchOptions,
): Promise<void> {
  await runBatch(cluster, acls, options, {
    async send(node, items) {
      const creations = items.map(bindingOf).map((acl) => ({ ...acl, resourcePatternType: acl.patternType }))
      const { results } = await cluster.request(node, createAcls, { creations })
      return (_, index) => {
        const result = results[index]
        if (result !== undefined && result.errorCode !== 0) throw aclError(result, 'add', 'ALTER')
        checked(result, 'an ACL')
      }
    },
  })
}

/** Returns the ACLs that each filter removed, converted by `convert`. */
export function deleteBindings<Item, Removed>(
  cluster: Cluster,
  filters: readonly Item[],
  filterOf: (filter: Item) => DeleteAclsRequestInput['filters'][number],
  convert: (acl: AclBinding) => Removed,
  options: BatchOptions,
): Promise<Removed[][]> {
  return runBatch(cluster, filters, options, {
    async send(node, items) {
      const { filterResults } = await cluster.request(node, deleteAcls, { filters: items.map(filterOf) })
      return (_, index) => {
        const result = filterResults[index]
        const failed = result && [result, ...result.matchingAcls].find(({ errorCode: code }) => code !== 0)
        if (failed !== undefined) throw aclError(failed, 'remove', 'ALTER')
        const { matchingAcls } = checked(result, 'an ACL filter')
        return matchingAcls.map(({ errorCode: _code, errorMessage: _message, ...acl }) => convert(acl))
      }
    },
  })
}

/**
 * The named configs of one broker. A config that is not set is absent, and one that the broker hides is null. Returns
 * null if the client may not describe the cluster's configs.
 */
export async function readAuthorizerConfigs(
  cluster: Cluster,
  names: readonly string[],
): Promise<ReadonlyMap<string, string | null> | null> {
  const { controllerId } = await cluster.refresh([])
  const { results } = await cluster.request(controllerId, describeConfigs, {
    resources: [
      { resourceType: resourceTypes.broker, resourceName: String(controllerId), configurationKeys: names },
    ],
  })
  const [result] = results
  if (result === undefined || result.errorCode === errorCode.CLUSTER_AUTHORIZATION_FAILED) return null
  if (result.errorCode !== 0)
    throw brokerError(result.errorCode, `broker ${controllerId}`, result.errorMessage)
  return new Map(result.configs.map(({ name, value }) => [name, value]))
}
