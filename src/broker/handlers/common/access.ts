/**
 * Access declarations: what an API requires of its client, and how it responds if that is missing.
 *
 * `serve` evaluates the declaration before the handler, on the broker that received the request, and only for clients
 * that ACLs restrict. The controller trusts the requests that a broker forwards.
 */

import { CLUSTER_NAME, type Operation } from '../../../coordination/acls/acl.ts'
import type { ServedResourceType } from '../../../coordination/authorized-operations.ts'
import { configResourceType } from '../../../coordination/configs/definition.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { errorMessage } from '../../../protocol/error-messages.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { readForwardedClient, type Tagged } from '../../../protocol/extensions/forwarding-tags.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import type { Call } from '../../requests/call.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { withOverrides } from './call-overrides.ts'
import type { BrokerServices } from './services.ts'

/** Either responds, or passes the permitted part of the request to `proceed`. */
export type Access<Request, Response> = (
  request: Request,
  call: Call<Response, BrokerServices>,
  permissions: Permissions,
  proceed: (request: Request, call: Call<Response, BrokerServices>, permissions: Permissions) => void,
) => void

/** Builds the response in which everything that the request names has failed. */
export type ErrorResponse<Request, Response> = (
  request: Request,
  code: number,
  message: string,
  apiVersion: number,
) => Response

const denialCodes: Readonly<Record<ServedResourceType, number>> = {
  Topic: errorCode.TOPIC_AUTHORIZATION_FAILED,
  Group: errorCode.GROUP_AUTHORIZATION_FAILED,
  Cluster: errorCode.CLUSTER_AUTHORIZATION_FAILED,
  TransactionalId: errorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  DelegationToken: errorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
  User: errorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
}

/** Returns 0 if the operation is allowed. A denial is recorded in the audit log. */
export function denialCode(
  permissions: Permissions,
  operation: Operation,
  resourceType: ServedResourceType,
  name: string,
): number {
  return permissions.authorize(operation, resourceType, name) ? 0 : denialCodes[resourceType]
}

/**
 * Like `denialCode`, for a topic that a request identifies by name or by id. An id that this broker does not know cannot
 * be authorized, so it fails here.
 */
export function topicDenialCode(
  permissions: Permissions,
  operation: Operation,
  { name, topicId }: { readonly name: string; readonly topicId: string },
  image: MetadataImage,
): number {
  const resolved = name === '' && topicId !== ZERO_UUID ? image.topics.get(topicId)?.name : name
  return resolved === undefined
    ? errorCode.UNKNOWN_TOPIC_ID
    : denialCode(permissions, operation, 'Topic', resolved)
}

/** Like `denialCode`, for a resource of the config APIs. Brokers, loggers and client metrics belong to the cluster. */
export function configDenialCode(
  permissions: Permissions,
  operation: Operation,
  { resourceType, resourceName }: { readonly resourceType: number; readonly resourceName: string },
): number {
  if (resourceType === configResourceType.topic)
    return denialCode(permissions, operation, 'Topic', resourceName)
  if (resourceType === configResourceType.group)
    return denialCode(permissions, operation, 'Group', resourceName)
  return denialCode(permissions, operation, 'Cluster', CLUSTER_NAME)
}

/** Any client may use the API. */
export function publicAccess<Request, Response>(): Access<Request, Response> {
  return (request, call, permissions, proceed) => proceed(request, call, permissions)
}

/** The checks depend on what the handler finds, so it makes them itself with its `permissions` argument. */
export const checkedByHandler = publicAccess

/** Fails the whole request unless `codeOf` returns 0. */
export function needs<Request, Response>(
  codeOf: (request: Request, permissions: Permissions, call: Call<never, BrokerServices>) => number,
  errorResponse: ErrorResponse<Request, NoInfer<Response>>,
): Access<Request, Response> {
  return (request, call, permissions, proceed) => {
    const code = codeOf(request, permissions, call)
    if (code === 0) proceed(request, call, permissions)
    else call.reply(errorResponse(request, code, errorMessage(code), call.apiVersion))
  }
}

export function needsCluster<Request, Response>(
  operation: Operation,
  errorResponse: ErrorResponse<NoInfer<Request>, NoInfer<Response>>,
): Access<Request, Response> {
  return needs(
    (_request, permissions) => denialCode(permissions, operation, 'Cluster', CLUSTER_NAME),
    errorResponse,
  )
}

/** For Sluice's own APIs, whose denial names the missing right. Kafka's APIs keep Kafka's message. */
export function needsNamedRight<Request, Response>(
  operation: Operation,
  errorResponse: ErrorResponse<NoInfer<Request>, NoInfer<Response>>,
): Access<Request, Response> {
  return needsCluster(operation, (request, code, message, apiVersion) =>
    errorResponse(request, code, `${message} You need ${operation} on the cluster.`, apiVersion),
  )
}

/**
 * A forwarded request has the rights of its client, and only a broker may send one. That broker has checked those rights
 * too, but its ACLs may be stale.
 */
export function asForwardedClient<Request, Response>(
  apiName: string,
  errorResponse: ErrorResponse<NoInfer<Request>, NoInfer<Response>>,
  proceed: (request: Request, call: Call<Response, BrokerServices>, permissions: Permissions) => void,
): (request: Request, call: Call<Response, BrokerServices>, permissions: Permissions) => void {
  const fromBroker = needsCluster<Request, Response>('CLUSTER_ACTION', errorResponse)
  return (request, call, permissions) => {
    const client = readForwardedClient(apiName, request as Tagged)
    if (client === null) proceed(request, call, permissions)
    else
      fromBroker(request, call, permissions, () =>
        proceed(
          request,
          call,
          call.broker.authorizer.permissionsOf(client.principal, client.address, apiName),
        ),
      )
  }
}

export function needsGroup<Request extends { readonly groupId: string }, Response>(
  operation: Operation,
  errorResponse: ErrorResponse<NoInfer<Request>, NoInfer<Response>>,
): Access<Request, Response> {
  return needs(
    ({ groupId }, permissions) => denialCode(permissions, operation, 'Group', groupId),
    errorResponse,
  )
}

/** Fails the whole request unless the client may use every one of the topics. */
export function needsAllTopics<Request, Response>(
  operation: Operation,
  topicsOf: (request: NoInfer<Request>) => readonly string[],
  errorResponse: ErrorResponse<NoInfer<Request>, NoInfer<Response>>,
): Access<Request, Response> {
  return needs(
    (request, permissions) =>
      topicsOf(request).every((name) => permissions.authorize(operation, 'Topic', name))
        ? 0
        : denialCodes.Topic,
    errorResponse,
  )
}

export function needsTransactionalId<Request extends { readonly transactionalId: string }, Response>(
  operation: Operation,
  errorResponse: ErrorResponse<NoInfer<Request>, NoInfer<Response>>,
): Access<Request, Response> {
  return needs(
    ({ transactionalId }, permissions) =>
      denialCode(permissions, operation, 'TransactionalId', transactionalId),
    errorResponse,
  )
}

type ItemOf<List> = List extends readonly (infer Item)[] ? Item : never

interface ItemAccess<Request, Response, Items extends keyof Request> {
  /** The request's list. */
  readonly items: Items
  /** The response's list with the results of those items. */
  readonly results: keyof Response
  /** Returns 0 if the client may use the item. */
  readonly codeOf: (
    item: ItemOf<Request[Items]>,
    permissions: Permissions,
    call: Call<never, BrokerServices>,
  ) => number
  readonly errorResponse: ErrorResponse<Request, Response>
}

/**
 * Authorizes each item of a list. The handler gets the allowed items, and the errors of the others are appended to its
 * response. If all are denied, the handler does not run.
 */
export function needsEach<Request, Response, Items extends keyof Request>({
  items,
  results,
  codeOf,
  errorResponse,
}: ItemAccess<NoInfer<Request>, NoInfer<Response>, Items>): Access<Request, Response> {
  const resultsOf = (response: Response) => (response[results] ?? []) as readonly unknown[]
  return (request, call, permissions, proceed) => {
    const requested = request[items] as readonly ItemOf<Request[Items]>[]
    const byCode = Map.groupBy(requested, (item) => codeOf(item, permissions, call))
    const allowed = byCode.get(0)
    byCode.delete(0)
    const denials = [...byCode].map(([code, denied]) =>
      errorResponse({ ...request, [items]: denied }, code, errorMessage(code), call.apiVersion),
    )
    const merged = (all: readonly Response[]): Response => ({
      ...(all[0] as Response),
      [results]: all.flatMap(resultsOf),
    })
    if (denials.length === 0) proceed(request, call, permissions)
    else if (allowed === undefined) call.reply(merged(denials))
    else {
      const reply = (response: Response, sent?: () => void): void =>
        call.reply(merged([response, ...denials]), sent)
      proceed({ ...request, [items]: allowed }, withOverrides(call, { reply }), permissions)
    }
  }
}

/** `needsEach` for the usual shape: a list `topics` whose items have a `name`. */
export function needsEachTopic<
  Request extends { readonly topics: readonly { readonly name: string }[] },
  Response,
>(
  operation: Operation,
  results: keyof NoInfer<Response>,
  errorResponse: ErrorResponse<NoInfer<Request>, NoInfer<Response>>,
): Access<Request, Response> {
  return needsEach<Request, Response, 'topics'>({
    items: 'topics',
    results,
    codeOf: (topic, permissions) =>
      denialCode(permissions, operation, 'Topic', (topic as { name: string }).name),
    errorResponse,
  })
}

/** Removes from the response what the client may not see. */
export function filtersResponse<Request, Response>(
  filter: (
    response: NoInfer<Response>,
    permissions: Permissions,
    call: Call<never, BrokerServices>,
  ) => NoInfer<Response>,
): Access<Request, Response> {
  return (request, call, permissions, proceed) => {
    const reply = (response: Response, sent?: () => void): void =>
      call.reply(filter(response, permissions, call), sent)
    proceed(request, withOverrides(call, { reply }), permissions)
  }
}

/** Evaluates the declarations from left to right. Each one sees only what the earlier ones permitted. */
export function allOf<Request, Response>(
  ...declarations: readonly Access<NoInfer<Request>, NoInfer<Response>>[]
): Access<Request, Response> {
  return declarations.reduceRight(
    (rest, first) => (request, call, permissions, proceed) =>
      first(request, call, permissions, (permitted, next) => rest(permitted, next, permissions, proceed)),
  )
}

/** Chooses the declaration by the request. */
export function dependsOn<Request, Response>(
  choose: (
    request: NoInfer<Request>,
    permissions: Permissions,
    apiVersion: number,
  ) => Access<NoInfer<Request>, NoInfer<Response>>,
): Access<Request, Response> {
  return (request, call, permissions, proceed) =>
    choose(request, permissions, call.apiVersion)(request, call, permissions, proceed)
}
